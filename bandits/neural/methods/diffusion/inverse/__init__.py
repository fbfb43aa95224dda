"""Inverse problems: PSLD, STSL and what they are compared with."""

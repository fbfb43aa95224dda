"""Sampling under constraints: CPS and what it is compared with."""

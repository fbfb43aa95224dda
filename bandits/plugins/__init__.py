"""Plug-ins: loading users' files, import tracking, trust, and transfer to workers."""

"""Plug-ins: loading users' files, tracking their imports, trusting them, and sending them to workers."""

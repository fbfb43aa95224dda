"""Plug-ins: loading users' files, tracking their imports, trusting them, and sending them to workers."""

from .files import Plugin, load_plugin, plugins

__all__ = ["Plugin", "load_plugin", "plugins"]

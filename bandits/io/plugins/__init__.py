"""Code that is not the package's: plug-in files, what they import, whose it is, and how workers get it."""

from .files import Plugin, load_plugin, plugins

__all__ = ["Plugin", "load_plugin", "plugins"]

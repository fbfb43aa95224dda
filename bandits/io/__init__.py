"""Input and output: run folders, users' tables and plug-in files."""

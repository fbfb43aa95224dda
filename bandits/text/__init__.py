"""Text formatting: numbers, labels, tables, HTML and terminal output."""

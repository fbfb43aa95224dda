"""Text for people: numbers, labels, the terminal, and lines to paste."""

"""Input tables: read a file or data frame into clean columns, with notes on what was assumed."""

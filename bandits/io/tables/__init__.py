"""Tables that people bring: any file or data frame, read into clean columns, with remarks on what was assumed."""

"""A reader for each file format. `detection` chooses the reader by the content of a file."""

"""Functions whose lowest value is wanted."""

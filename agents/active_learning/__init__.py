"""Pool-based active learning: agents choose which items of a pool to label, each at most once."""

"""Pool-based active learning on partly labelled tables: error discovery and regression."""

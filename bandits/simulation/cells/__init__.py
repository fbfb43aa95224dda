"""Work on a whole cell: its instances, its cost, its row of cells.parquet, and checks of its two loops."""

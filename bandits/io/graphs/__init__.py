"""Users' graphs: one reader for feedback graphs and communication networks, whose entry point is `read.read_graph`."""

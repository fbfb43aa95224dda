"""An agent in a service: one visitor at a time, and its state as a file of plain arrays."""

"""The networks of the neural contextual agents, and their training."""

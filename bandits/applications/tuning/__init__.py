"""The best settings of a function or a command, by any optimiser, within a budget of tries."""

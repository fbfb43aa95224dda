"""Agent wrappers: slates from single choices, shuffled arms, and agents and optimisers of other packages."""

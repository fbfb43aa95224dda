"""The rounds of a batch: pairing an agent with an environment, the Python loop and the compiled loop."""

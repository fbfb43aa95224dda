"""Best-arm identification: pure exploration with fixed confidence or a fixed budget, ending in a recommendation."""

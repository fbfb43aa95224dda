"""Best-arm identification: sample complexity at a fixed confidence."""

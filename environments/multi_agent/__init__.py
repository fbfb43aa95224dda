"""Many learners on few bandits, which exchange messages."""

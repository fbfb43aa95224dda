"""Multi-agent bandits: decentralised learners that gossip or reach consensus."""

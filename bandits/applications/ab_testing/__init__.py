"""A/B testing: significance tests of results (`judge`), and A/B tests compared with bandits (`planning`)."""

"""The log of a batch, and the tables that a run stores."""

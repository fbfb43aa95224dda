"""Notes on the assumptions of built-in agents that an instance breaks.

A textbook algorithm keeps its numbers, even where it cannot use the feedback, or where units or the numbering of arms
decide its regret. For the known cases, the run says so. `facts.py` measures the instance, `rules.py` has the
assumptions, `table.py` the agents that make each assumption, and `notes.py` writes the notes. An agent can fail without
a note: `analysis/results/linear_regret.py` measures from the log whether it has learnt.
"""

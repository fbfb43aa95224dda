"""Notes on the assumptions of built-in agents that an instance breaks.

A textbook algorithm keeps its numbers, even where it cannot use the feedback, or where units or the numbering of arms
decide its regret. The run then says so. `facts.py` measures the instance, `rules.py` has the assumptions, `table.py`
the agents that make each assumption, and `notes.py` writes the notes. The laws in tests/laws find the agents that the
table lacks.
"""

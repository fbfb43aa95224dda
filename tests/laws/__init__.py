"""Generated laws of fair comparison, for every registered agent.

- Renumbering the arms or the learners leaves the regret the same, within error.
- So does shifting or scaling the rewards, with regret in the original unit.
- On an easy instance, the agent beats uniform play.

An agent keeps each law, or the run has a note on the broken assumption. `instances.py` has the instances of each
setting, and `verdicts.py` the laws. `test_sample.py` plays a seeded sample, and `test_all.py` every agent.
"""

"""Generated laws of fair comparison, for every registered agent.

- Renumbering the arms or the learners leaves the regret the same, within error.
- So does shifting or scaling the rewards, with regret in the original unit.
- On an easy instance of each sort of feedback that it accepts, the agent beats uniform play.
- A note does not blame a unit that changes nothing.

On the instances of `instances.py`, an agent keeps each law, or the run has a note on the broken assumption.
`verdicts.py` has the laws. `test_sample.py` plays a seeded sample, and `test_all.py` every agent.
`test_advice.py` follows the notes' advice, and `test_stuck.py` counts the replications that keep a worse arm.
"""

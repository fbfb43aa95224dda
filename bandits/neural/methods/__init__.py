"""Library of neural methods: diffusion, language models, PEFT, unlearning, attention, representation learning.

The trials and experiments that compare them are in `bandits.experiments`.
"""

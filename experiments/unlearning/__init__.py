"""Machine unlearning: trials and experiments in which a trained network must forget some of its data.

The methods are in `bandits.neural.methods.unlearning`.
"""

"""Machine unlearning: trials and experiments in which a trained network must forget some training data.

The methods are in `bandits.neural.methods.unlearning`.
"""

"""In-context learning: trials and experiments on how softmax and linear attention use the examples in their context.

The methods are in `bandits.neural.methods.attention`.
"""

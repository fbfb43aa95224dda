"""Language models: trials and experiments on masked diffusion (MDLM, ADLM) and the perplexity of pre-trained models.

The methods are in `bandits.neural.methods.language`.
"""

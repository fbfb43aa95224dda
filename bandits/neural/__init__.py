"""Neural adapter: runs torch, diffusers and PEFT models on the engine's scheduler, as batches of seeds on a GPU share.

Nothing here is imported by ``import bandits``: this subpackage needs the extra ``neural``, see
`bandits.text.installing`. Declarations and jobs (`experiment`, `trials.cells`, `trials.job`) do without torch until a
job runs.
"""

NOISE_VERSION = 2  # increase this when the draws for a given seed and replication change, even in precision

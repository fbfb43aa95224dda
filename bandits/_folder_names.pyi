# For type checkers: the names that `bandits` exports from the folders which lie beside the package in a clone.
from agents._formula import index_policy as index_policy
from environments.adversarial.reward_sequence import register_adversary as register_adversary
from environments.optimisation.black_box import register_function as register_function
from environments.stochastic.arms import register_arms as register_arms

"""Files of input: users' tables and graphs, and the weights of pre-trained models."""

"""Side information: feedback graphs, and regret against the LP lower bound."""

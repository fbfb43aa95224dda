"""Checks of users' agents and environments, before a run and in each round."""

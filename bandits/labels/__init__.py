"""Labelled input: the names of arms and learners, and the alignment of values that are given by these names."""

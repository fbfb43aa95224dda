"""Figures of neural runs."""

"""Representation learning: contrastive (InfoNCE) and multi-task."""

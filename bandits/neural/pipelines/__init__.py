"""Adapters for pre-trained diffusers pipelines and transformers, loaded from a local folder."""

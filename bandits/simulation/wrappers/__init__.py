"""Wrappers around any agent: independent copies, slates from single choices, rescaled rewards and shuffled arms."""

"""A/B tests: who won and how sure is that (`judge`), and is a bandit better (`planning`, on days of `traffic`)?"""

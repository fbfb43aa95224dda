"""Declarations as data: specifications, parameters, versions and sweeps."""

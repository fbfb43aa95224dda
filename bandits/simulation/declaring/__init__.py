"""Declarations as data: specifications, parameters, versions, sweeps, experiments and study files."""

"""Rows of a table as contexts and rewards, for the environments `classification` and `scored`, and for click logs."""

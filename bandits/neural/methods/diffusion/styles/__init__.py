"""Stylisation by RB-Modulation: images in the style of a reference, by optimal control and by attention."""

"""Online solver tuning: bandit agents set a parameter of a numerical solver across a sequence of instances."""

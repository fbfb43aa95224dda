"""Image inversion and editing with rectified flows: RF-Inversion and its baselines, one file each."""

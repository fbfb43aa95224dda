"""Methods that invert and edit images with rectified flows, one short file each."""

"""Just-in-time compilation of kernels with numba, and the disk cache of their machine code."""

"""The study `fine_tune`: tasks, one training loop for all methods, and the files that a run keeps."""

"""Storage of run folders: atomic writes that survive a power loss, checksums, and a single writer."""

"""Run folders: written whole, with checksums, and read back; also after a power loss, and by one writer at a time."""

"""The operating system and the process: memory, quotas, atomic files, the shell, secrets and the installation."""

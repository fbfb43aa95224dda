"""How fast this machine plays: the standard workloads, many arms, and neural jobs."""

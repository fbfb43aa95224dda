"""The objects of a plain class in a policy: snapshots of all that they hold, and the form of a snapshot in a file."""

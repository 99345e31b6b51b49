"""School-wide classes."""

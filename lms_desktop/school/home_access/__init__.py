"""Home access settings and device grants."""

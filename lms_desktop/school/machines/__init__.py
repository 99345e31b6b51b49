"""Cluster membership and school-wide state."""

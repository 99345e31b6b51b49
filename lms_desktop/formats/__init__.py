"""Data exchange formats."""

"""Imports and exports whole courses."""

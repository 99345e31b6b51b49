"""Reviewing and restoring the changes that a restart of the school orphaned."""

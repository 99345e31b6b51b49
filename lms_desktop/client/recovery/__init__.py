"""Reviewing and restoring the staff changes that a restart of the school orphaned."""

"""Reviewing and restoring the changes that a disaster recovery orphaned."""

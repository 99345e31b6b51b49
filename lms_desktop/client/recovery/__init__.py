"""Reviewing and restoring the changes that disaster recovery orphaned."""

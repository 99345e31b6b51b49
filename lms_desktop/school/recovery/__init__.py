"""Commands that a disaster recovery orphaned."""

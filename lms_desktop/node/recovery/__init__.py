"""Recovery from disk rollbacks and corruption, restores from backup, and disaster recovery."""

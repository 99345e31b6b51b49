"""Cluster administration: setup, membership, backups, diagnostics and disaster recovery."""

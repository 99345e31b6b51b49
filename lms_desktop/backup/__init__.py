"""Encrypted, incremental off-site backups: their format, writer and reader. Depends only on `trust`."""

"""Backups, archives and schools that have lost data."""

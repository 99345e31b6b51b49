"""The Computers and Backups pages."""

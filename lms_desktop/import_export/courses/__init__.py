"""Reads and writes whole courses: Moodle backups, Canvas exports, Common Cartridges and folders."""

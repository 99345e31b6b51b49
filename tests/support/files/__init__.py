"""Writes sample files, and reads the files that the app writes."""

"""Showing and editing annotations on top of the file viewer."""

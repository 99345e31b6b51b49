"""Releases grades and their attachments, replaces released grades, and returns work for revision."""

"""Asking for help: tutor conversations and settings, and discussions with course staff."""

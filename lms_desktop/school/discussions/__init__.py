"""Discussions between students and course staff."""

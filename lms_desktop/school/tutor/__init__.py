"""Tutor settings and stored conversations."""

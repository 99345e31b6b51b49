"""Gives the keys of courses and items to people who should have them but do not."""

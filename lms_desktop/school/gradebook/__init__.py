"""Grading schemes, manual columns and final overrides."""

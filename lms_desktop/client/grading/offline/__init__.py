"""Grading outside the app: downloading work, and importing grades and annotated files."""

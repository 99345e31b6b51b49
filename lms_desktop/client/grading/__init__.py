"""Grading: drafts, release, the gradebook, and bulk import and export."""

"""Grading: drafts, release, and bulk import and export."""

"""Submissions, their status and their receipts."""

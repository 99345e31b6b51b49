"""Grades, terms, report cards and the end of a year."""

"""Reads the tables that staff bring: rosters, lists of names and grades.

`reader` turns a file or pasted text into `Sheet` objects. A `Sheet` also holds the user's corrections.
What its columns mean is up to `people.roster` and `grading.offline.grade_sheets`.
"""

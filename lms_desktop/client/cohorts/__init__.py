"""Cohorts: school-wide groups of students, which the screens call classes.

Linking a cohort to a course enrols all of its students. Start with `cohorts`, which creates, edits and links
them.
"""

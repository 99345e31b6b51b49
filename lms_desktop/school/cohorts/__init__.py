"""Cohorts: school-wide classes, whose students are enrolled in courses together.

Start with `cohorts.CohortCreate` and `cohorts.CohortSave`, which set a cohort's members, and
`cohorts.CohortLink`, which enrols them in a course. `membership_dates` corrects when a student joined and
left, and `deactivation` ends her memberships.
"""

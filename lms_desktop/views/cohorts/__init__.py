"""Dialogs for cohorts: school-wide groups of students, which the screens call classes.

Start with `cohorts.CohortsDialog`, in which administrators manage classes. `cohorts.CourseCohortsDialog`
enrols a whole class in a course. `class_teachers` chooses who signs and reads report cards, and
`membership_dates` corrects when students joined and left.
"""

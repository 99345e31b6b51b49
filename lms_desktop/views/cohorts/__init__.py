"""Dialogs for cohorts: school-wide groups of students, which the screens call classes.

Start with `cohorts.CohortsDialog`, in which administrators manage classes. `cohorts.CourseCohortsDialog`
enrols a whole class in a course. `tutor_group` chooses the course whose instructors sign a class's report
cards.
"""

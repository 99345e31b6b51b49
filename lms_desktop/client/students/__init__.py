"""How each student is doing in the courses that the user teaches.

Everything is derived from the gradebook and attendance, and nothing is stored. Start with `concerns`, whose
`Concerns` are overdue work, absences and a falling total. `attention.AttentionTracker` ranks students by
them, and `profile` loads one student's `StudentProfile`.
"""

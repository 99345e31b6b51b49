"""The gradebook: a course's table of students, grades and totals.

Grades are encrypted, so nodes cannot add them up. Each app decrypts them and calculates the totals itself.

Start with `book`: a `Gradebook` has a `GradeItem` for each column and a `GradebookLine` for each student.
`loading` fills it, `editing` saves typed cells, and `terms` restricts it to one term. `changes` previews how
an action would affect totals, and `change_history` explains past changes. `export` and `reports` write files.
`own_gradebooks` fills a student's gradebooks of all their courses together. `grade_cache` keeps what the
pages of one session have calculated.
"""

"""The gradebook grid, its settings and charts, and the page that explains a total.

Start with `page.GradebookPage`, which loads a course's grades into a `grid.GradeGrid`. `scheme_dialog` edits
the grading scheme: categories, weights, late policy and scale. `course_grades.CourseGradesPage` shows how one
student's total is calculated.
"""

"""Grading one assignment: loading students' work, saving grades and releasing them.

Grades are encrypted, so scoring and validation happen here, in the grader's app, and not on the nodes.
Points are integers, in hundredths of a point. To follow the life of a grade, read these modules in order:

1. `grading_list` loads a `GradingList`, with a `GradingRow` for each student.
2. `grade_autosaves` keeps what the grader is typing on this computer.
3. `grade_drafts` writes the grade to the ledger, where only staff can read it.
4. `release.grade_release` builds a `ReleasePreview`, and then gives the students the keys of their grades.
5. `release.regrading` replaces a released grade.

The other subpackages add `rubrics`, annotations and comments (`feedback`), automatic scoring (`quizzes`),
tests on paper (`scripts`), grading outside the app (`offline`), and what a `student` sees. Course totals are
in `client/gradebook/`, and the commands and rules for grades are in `school/grading/`.
"""

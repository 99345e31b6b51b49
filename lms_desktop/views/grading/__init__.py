"""The page on which staff grade one assignment, student by student.

Start with `grading_page.GradingPage`, which combines the student list, the file viewer and a
`grading_form.GradingForm`. `autosave.GradeAutosaver` saves grades as drafts, which students cannot see until
they are released. `work_cache` prefetches the next submissions. Most other modules add one panel or dialog to
the page.
"""

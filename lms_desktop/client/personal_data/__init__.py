"""Exports what the school holds about one student, as an archive that needs only a browser.

Start with `export.export_student_data`. It fills an `archive.PersonalArchive` with one chapter for each
course. `items` and `quizzes` export the encrypted items that belong to the student, and `sections` exports
the rest, such as totals and attendance. They share a `context.StudentCourseExport`.
"""

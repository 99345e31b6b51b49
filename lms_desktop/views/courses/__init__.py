"""Course pages and the dialogs that staff use to manage a course.

Start with `course_page.CoursePage`, which holds a course's tabs. `dialogs` creates and copies courses and
edits enrolment. Forms for course content build on `form_dialog.FormDialog` and `publishing.Publisher`, which
publishes, drafts or schedules an item. `submission_list` shows who has submitted an assignment.
"""

"""The page on which staff write an assignment, quiz or discussion, and follow its results.

Start with `page.CourseworkPage`. `editor.CourseworkEditor` fills the editing tabs with the widgets of `forms`
and saves them together. `assignment_editor` and `quiz_editor` subclass it. The student's page for the same
work is in `views.submissions`.
"""

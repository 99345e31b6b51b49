"""Screens for running students' Python programs, and for writing and running their tests.

`editor_page` is the one editor: it lays out `source_pane` and `results_pane`. `submissions.code_page` opens
it on a student's workspace, and `copy_page` on a temporary copy. Instructors write tests in `suite_editor`
and grade a class in `autograde_dialog`.
The programs themselves run in `lms_desktop.sandbox`.
"""

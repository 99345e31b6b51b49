"""Screens for running students' Python programs, and for writing and running their tests.

Start with `code_buttons.CodeButtons`, which lets a student open `run_dialog.RunDialog` or
`results.RunTestsDialog`. Instructors write tests in `suite_editor` and grade a class in `autograde_dialog`.
The programs themselves run in `lms_desktop.sandbox`.
"""

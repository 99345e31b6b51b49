"""Screens for running students' Python programs, and for writing and running their tests.

Start with `code_page.CodePage`, where a student writes a program. `run_dialog` and `results` run submitted
ones. Instructors write tests in `suite_editor` and grade a class in `autograde_dialog`.
The programs themselves run in `lms_desktop.sandbox`.
"""

"""Screens for running students' Python programs, and for writing and running their tests.

A student writes a program in `source_pane` and runs it in `results_pane`, which `submissions.code_page` lays
out. `run_dialog` and `results` run submitted programs. Instructors write tests in `suite_editor` and grade a
class in `autograde_dialog`.
The programs themselves run in `lms_desktop.sandbox`.
"""

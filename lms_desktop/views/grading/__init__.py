"""The grading page and its dialogs."""

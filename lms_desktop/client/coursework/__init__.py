"""Assignments and quizzes as staff manage them, and posting to parallel courses."""

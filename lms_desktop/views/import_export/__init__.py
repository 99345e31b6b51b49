"""Importing and exporting a course, from its page, its plan or its question bank."""

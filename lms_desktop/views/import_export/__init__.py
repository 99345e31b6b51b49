"""Importing and exporting a course, from its home page, its plan or its question bank."""

"""Grades, rubrics, annotations and regrade requests."""

"""Classifiers for students' messages: relevance to the course, intent and safety."""

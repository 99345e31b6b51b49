"""Authoring: the question bank, import and export, and the quiz editor."""

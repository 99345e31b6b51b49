"""Authoring: the question bank, import and export, and parts of the quiz editor."""

"""Widgets that show, answer and edit one question."""

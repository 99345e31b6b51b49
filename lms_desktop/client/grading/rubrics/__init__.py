"""Editing an assignment's rubric. `grading.rubric_scores` keeps grades consistent with it."""

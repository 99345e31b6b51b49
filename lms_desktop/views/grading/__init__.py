"""The grading page and the gradebook."""

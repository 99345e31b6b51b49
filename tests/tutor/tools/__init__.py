"""Scripts that train, export and convert the tutor's models."""

"""A course's content and daily work."""

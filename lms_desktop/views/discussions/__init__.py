"""Pages for discussions between students and course staff."""

"""Client API for discussions between students and course staff."""

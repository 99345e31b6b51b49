"""Client API for private messages between students and course staff."""

"""Pages for private messages between students and course staff."""

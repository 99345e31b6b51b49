"""Private messages between students and course staff."""

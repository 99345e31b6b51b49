"""Pages for tutor conversations, tutor settings and discussions with course staff."""

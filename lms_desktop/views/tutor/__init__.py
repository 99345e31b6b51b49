"""Pages for tutor conversations and settings."""

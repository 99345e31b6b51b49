"""Client API for tutor conversations and settings."""

"""Pages for taking a quiz."""

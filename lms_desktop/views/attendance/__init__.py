"""Taking attendance, and its overview."""

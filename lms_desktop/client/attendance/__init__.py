"""Taking attendance, and its totals."""

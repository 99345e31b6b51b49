"""What a user sees across all of their courses."""

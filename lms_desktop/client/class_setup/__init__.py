"""Sets up a class, and chooses its class teachers."""

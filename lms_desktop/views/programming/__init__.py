"""Running Python programs, and writing and running their tests."""

"""A model of what a thief can do with one person's keys. Start with `test_stolen_key`."""

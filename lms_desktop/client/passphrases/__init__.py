"""Changing and resetting passphrases, and the commands that ask for one again."""

"""The posts of a class discussion, for its students and staff."""

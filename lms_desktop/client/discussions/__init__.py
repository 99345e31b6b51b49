"""Class discussions: reading, writing and moderating posts, and distributing topic keys."""

"""The course plan, and the page on which its materials are read."""

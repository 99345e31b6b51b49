"""Folders of unfinished work that follow a student between computers, and the staff's view of them."""

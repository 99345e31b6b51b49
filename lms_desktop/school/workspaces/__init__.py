"""Workspaces and the help queue."""

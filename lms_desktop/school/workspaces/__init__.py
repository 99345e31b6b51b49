"""Workspaces, which are students' assignment folders synced between computers, and the help queue.

Start with `workspaces.WorkspaceCheckpoint`, a version of a folder that is saved in the log. The more frequent
autosaves are stored outside the log, by `node.latest_values`.
"""

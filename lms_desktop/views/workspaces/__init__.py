"""The staff's view of a class that is working on an assignment.

A workspace is a student's folder for one assignment, synced between computers.
`collect_dialog.CollectDialog` turns the workspaces into submissions.
"""

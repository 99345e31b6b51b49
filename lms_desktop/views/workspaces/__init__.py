"""The staff's view of a class that is working on an assignment.

A workspace is a student's folder for one assignment, synced between computers. Start with
`live_class.LiveClassPage`, which shows who is working and who has asked for help.
`collect_dialog.CollectDialog` turns the workspaces into submissions.
"""

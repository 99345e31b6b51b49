"""The administrator's screens for user accounts.

Start with `people.PeoplePage`, which lists and edits accounts. `roster_import` creates accounts from a file,
`invitations` saves and prints the codes for a first sign-in.
"""

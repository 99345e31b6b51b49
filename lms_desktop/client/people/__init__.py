"""User accounts, invitations and names.

Start with `people`, which creates accounts from `NewPerson` values, invites their owners and edits the
school's settings. `roster` imports many people from a file. `names` and `namesakes` sort names and tell
identical ones apart, and `appearance` stores a user's display settings.
"""

"""User accounts.

Start with `people`: `PersonAdd` creates an account with an invitation, and `InvitationAccept` publishes the
person's keys at their first sign-in. `appearance` stores each person's theme and display size. `erasures`
keeps content that was delayed on an offline computer from reappearing after a person's data has been erased.
"""

"""Screens for user accounts, invitations and roster import."""

"""Screens shown without an active session: first-run setup, restore, sign-in and the lock screen."""

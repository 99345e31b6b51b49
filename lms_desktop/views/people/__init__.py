"""Screens for user accounts, invitations, the audit log and data erasure."""

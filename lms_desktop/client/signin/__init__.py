"""Finds a user's account, and starts their session."""

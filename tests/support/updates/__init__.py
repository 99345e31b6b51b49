"""Imitates a later release."""

"""Scenarios that drive real windows on a private X server, and their drivers."""

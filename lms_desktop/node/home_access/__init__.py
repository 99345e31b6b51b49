"""Pairing devices, and erasing their grants once they end."""

"""Screenshots of every page and dialog, for the documentation and for visual review."""

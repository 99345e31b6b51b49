"""Offline help: the guides in `docs/`, the section for each screen, and the dialog that shows them."""

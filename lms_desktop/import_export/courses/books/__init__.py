"""Reads textbooks: EPUB, and the CNXML source of OpenStax."""

"""Turns course files into passages and tasks: text extraction, OCR and chunking."""

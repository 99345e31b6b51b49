"""Parsing and rendering of untrusted files (PDFs, images, archives, text) for the viewer and the tutor.

This package has no widgets. Its PDF and image parsers are meant to run in resource-limited subprocesses.
"""

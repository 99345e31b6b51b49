"""PDF previews and text of Office Open XML and OpenDocument files.

The app imports only `conversion`. The other modules parse untrusted files and run in subprocesses.
"""

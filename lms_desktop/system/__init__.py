"""Operating system support: files, logging, subprocesses and event loops."""

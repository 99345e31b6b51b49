"""Prints tests and reads their scans, in limited subprocesses."""

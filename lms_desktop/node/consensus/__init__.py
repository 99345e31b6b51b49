"""Runs the Raft core (`raft`) against the real clock, storage and network."""

"""Deterministic simulation testing: whole clusters in one thread and virtual time.

The real Raft core and storage run on simulated disks, networks and clocks. Run `python -m tests.sim`.
"""

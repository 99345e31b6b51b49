"""Durable storage of the Raft log: recent entries in `ledger.db`, older ones in segment files."""

"""The write path from apps to the ledger: the outbox, blob replication and hinted handoff."""

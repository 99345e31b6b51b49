"""The write path from apps to the ledger: outbox, blob replication, hinted handoff and receipts."""

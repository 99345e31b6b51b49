"""The audit log and erasure."""

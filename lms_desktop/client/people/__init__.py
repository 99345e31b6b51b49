"""Client API for user accounts, the audit log and data erasure."""

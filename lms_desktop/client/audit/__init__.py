"""Client API for the audit log and data erasure."""

"""Issuing receipts, and claiming those whose submissions a disaster recovery lost."""

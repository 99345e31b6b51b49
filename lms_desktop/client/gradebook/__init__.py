"""The gradebook: loading, editing, totals, exports and signed reports."""

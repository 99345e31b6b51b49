"""The node: a background process on each machine that replicates the school's ledger."""

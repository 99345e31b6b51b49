"""The connection to a node: requests, their time limits, transfers and checks of its ledger."""

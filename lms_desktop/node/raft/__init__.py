"""Raft as a pure state machine, with no clock, disk or network. See `core` for how to drive it.

Start with `core.Raft.step`, which takes the events defined in `types` and returns an `Update` for the caller
to carry out. `election` chooses a leader, `replication` copies its entries to followers, and `configuration`
changes the voters. `log` and `replica` hold one server's state.

Section numbers (§) refer to Ongaro, "Consensus: Bridging Theory and Practice" (2014).
"""

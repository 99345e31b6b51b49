"""Runs the Raft core (`raft`) against the real clock, storage and network.

Start with `host.RaftHost`, which passes events to the core, stores its log entries and applies the committed
ones. `proposals` forwards commands to the leader, `validation` checks the entries that a leader sends, and
`reads` provides linearizable reads. `health` decides whether this node may lead and apply entries.
"""

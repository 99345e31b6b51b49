"""State snapshots, which let a guest start without replaying the whole log.

A guest is a machine that loses its data at every reboot, and a snapshot is a copy of the ledger's tables at
one log index. Start with `producer.SnapshotProducer`, which runs on storage nodes, and
`installer.SnapshotInstaller`, which runs on guests. `rows` and `files` define the format, `voter_history`
proves who may sign a snapshot, and `old_entries` fetches earlier log entries on demand. `migration` converts
a snapshot during an update.
"""

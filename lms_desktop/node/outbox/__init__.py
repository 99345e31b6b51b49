"""The write path from apps to the ledger: the outbox, blob replication and hinted handoff.

The outbox is a durable queue of the commands written on this machine, so users can work without a quorum.

- `dispatcher`: `OutboxDispatcher` proposes each command until the ledger has its outcome. Start here.
- `outbox`, `outbox_db`: the queue and its database.
- `blob_replicator`, `first_copy`: copy a command's files to the storage nodes.
- `hinted_handoff`: keeps copies of waiting commands on peers while there is no leader.
- `orphans`, `orphan_reader`, `orphan_status`, `epoch_migration`: handle commands that a repair lost.
"""

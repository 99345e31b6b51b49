"""Durable storage of the Raft log: recent entries in `ledger.db`, older ones in segment files.

Start with `log_storage.LogStorage`, which presents both as one log. `compaction` moves blocks of committed
entries into `segments`, whose layout is in `segment_format`. `database` opens and checks `ledger.db`.
`migrations` and `salvage` update and repair the node's SQLite databases.
"""

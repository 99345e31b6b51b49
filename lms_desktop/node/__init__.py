"""The node: a background process on each machine that replicates the school's ledger.

The ledger is the set of SQLite tables that results from applying the Raft log. The node serves the apps on
its machine, and never has a user's private keys. Its components share one asyncio event loop.

Start with `node.Node`, which opens the data folder, and `cluster_member.ClusterMember`, which connects the
components. A user's command then passes through:

- `app_service`, which receives it from the app;
- `outbox`, which stores it and retries until it has an outcome, while `blobs` copies its files;
- `consensus` and `raft`, which commit it to the log, using `transport` and `storage`;
- `ledger`, which verifies it and applies the rules of `school`.

The contract "Node layers" in `pyproject.toml` lists all the layers.
"""

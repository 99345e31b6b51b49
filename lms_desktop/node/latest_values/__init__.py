"""The replicated latest-value store, for autosaves and presence. It needs no leader or quorum.

These values change too often for the Raft log. Each key has one author, and only its highest version is kept
(`trust.latest_value.LatestValue`).

Start with `service.LatestValueService`. `store` keeps this machine's copy, `replicator` pushes new values to
peers, `repair` pulls values that this machine missed, and `retention` decides when a value is deleted.
"""

"""The replicated latest-value store, for autosaves and presence. It needs no leader or quorum."""

"""State snapshots, which let a guest start without replaying the whole log."""

"""Golden schools: one small school per release, which every later release must open, replay and restore."""

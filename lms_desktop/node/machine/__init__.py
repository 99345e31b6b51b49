"""State local to this machine: data directory, identity, boots, clocks, lifecycle and alarms."""

"""State local to this machine: data directory, identity, boots, clocks, lifecycle and alarms.

Start with `identity.MachineIdentity` and `lifecycle.Lifecycle`. A *boot* is one run of the node. An
*incarnation* is the machine's identity in Raft, which changes whenever the machine loses data. `boots` uses
both to detect a disk that was cloned or rolled back. `data_dir` locks the data directory, `alarms` lists the
current faults, and `timeouts` defines the node's timers.
"""

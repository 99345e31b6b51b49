"""Cluster membership and school-wide state.

Start with `machines`, in which `MachineJoin` admits a computer and `MachineUpdate` changes its roles or
removes it. `lifecycle` creates the school from the first log entry (`apply_genesis`), and has the commands
for school settings, disaster recovery and upgrades of the rules.
"""

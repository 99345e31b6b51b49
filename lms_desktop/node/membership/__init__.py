"""Cluster membership: joining, removal, peer addresses and the choice of voters.

Start with `manager.MembershipManager`, which keeps the connections and the Raft configuration in line with
the machines in the ledger. `join` and `removal` handle the start and end of a membership, and
`address_tracker` finds peers that have moved. `guest` and `frozen` support computers whose system disk is
reset at every reboot. `outage_log` records when a storage node or GPU host is offline.
"""

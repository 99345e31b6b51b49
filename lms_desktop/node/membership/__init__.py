"""Cluster membership: joining, removal, peer addresses and the choice of voters."""

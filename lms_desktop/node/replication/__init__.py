"""Replication outside Raft: learner replication, gossip, segment transfer and log maintenance."""

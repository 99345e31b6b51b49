"""Replication outside Raft: learner replication, gossip, segment transfer and log maintenance.

Only a few machines vote in Raft. The others, the learners, pull committed entries from any peer. Start with
`learner.ReplicationClient` and `learner.ReplicationServer`. `segment_download` fetches old entries in bulk,
`gossip` exchanges each machine's status, and `maintenance` compacts, checks and repairs the stored log.
"""

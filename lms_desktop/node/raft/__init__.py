"""Raft as a pure state machine, with no clock, disk or network. See `core` for how to drive it.

Section numbers (§) refer to Ongaro, "Consensus: Bridging Theory and Practice" (2014).
"""

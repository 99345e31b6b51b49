"""Benchmarks of consensus and replication."""

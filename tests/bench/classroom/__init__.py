"""Benchmarks of a class's daily work."""

"""Benchmarks of the tutor's answers, checks and models."""

"""Benchmarks of starting the app and signing in."""

"""Jepsen-style fault injection against real node processes: `python -m tests.campaign --faults 200`."""

"""How long a test waits for a condition before it fails."""

WAIT_S = 90.0

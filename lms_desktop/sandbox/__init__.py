"""Runs and tests untrusted Python programs in CPython on WebAssembly. It knows nothing of the school."""

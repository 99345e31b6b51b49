"""Tests on paper: what was printed where, what was read from a scan, and sorting the pile. Pure."""

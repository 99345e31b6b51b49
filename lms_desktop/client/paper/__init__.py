"""Tests on paper: print runs, importing and sorting scans, and scripts."""

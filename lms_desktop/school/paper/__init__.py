"""Tests on paper: print runs, scanned pages and students' scripts."""

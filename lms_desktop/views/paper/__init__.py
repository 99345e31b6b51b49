"""Tests on paper: printing, and importing and sorting scans."""

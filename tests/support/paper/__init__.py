"""Tests on paper, from printing to returning them."""

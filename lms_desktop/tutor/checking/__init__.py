"""Checks the equalities in a student's work. Code decides what holds; no language model takes part."""

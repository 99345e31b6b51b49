"""Reads algebraic expressions in school notation and compares them. Input is never run as code."""

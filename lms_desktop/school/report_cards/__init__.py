"""Tutor groups, the term grades that courses issue to them, and the report cards that they sign."""

"""Client API for school-wide classes."""

"""Programming assignments."""

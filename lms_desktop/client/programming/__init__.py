"""Programming assignments: storing tests, running programs and turning results into grades."""

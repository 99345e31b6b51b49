"""The page on which staff write, assign and follow one assignment or quiz."""

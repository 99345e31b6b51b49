"""GUI scenario: the last two weeks of a term, and its report cards."""

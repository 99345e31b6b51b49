"""Study help: summaries, review questions and explanations of quiz answers."""

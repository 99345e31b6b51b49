"""Question banks, published quizzes and attempts."""

"""Writing, taking and monitoring quizzes."""

"""Writing, publishing, taking and proctoring quizzes."""

"""Published quizzes: publishing, taking and proctoring them."""

"""Writing, publishing, taking and proctoring quizzes.

Staff write questions in `bank`, and `publishing` distributes them in encrypted form. While a student takes
the quiz, `autosaves` keeps their answers in the latest-value store, which is replicated outside the log and
needs no quorum. `submitting` turns the last autosave into an ordinary submission. Staff watch through
`proctoring`, and recover unsubmitted answers through `collecting`.

Start with `attempt.QuizAttempt`. Scoring is in `client.grading.quizzes.quiz_scoring`.
"""

"""Question banks, published quizzes and attempts.

- `quizzes`: the commands that start, extend and end attempts. Start here, with `AttemptStart`.
- `quiz_records`: encrypted answer keys, extra time, marks and results.
- `bank`: a course's question bank and unpublished quizzes.
- `practice_results`: students' results in practice quizzes.

Question types and scoring are in the `assessment` package.
"""

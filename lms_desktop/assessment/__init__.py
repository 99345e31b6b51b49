"""Questions, quizzes, rubrics and course totals: everything that turns answers into grades.

The package is pure: it uses no clock, network, storage or unseeded randomness, so every computer derives the
same scores. Points and percentages are integer hundredths: 7.5 is stored as 750.

- Questions: `items.QuizItem` is a question with its answer key, `prompts.ItemPrompt` is the part that
  students see, and `prompts.Response` is a student's answer. `types` has one module per question type.
- Quizzes: `quiz` builds a quiz and draws each attempt's questions, and `attempt_scores` scores the attempt.
  `paper` turns scanned pages into responses.
- Grading by hand: `rubrics` and `annotations`.
- Course totals: `totals.compute_total` applies a `grading_scheme.GradingScheme` to one student's grades.

Start with `items`, then read `quiz`.
"""

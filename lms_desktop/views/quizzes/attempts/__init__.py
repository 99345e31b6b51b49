"""The pages on which a student takes, practises and reviews a quiz.

Start with `attempt_page.AttemptPage`, which runs one attempt with its timer and autosave.
`practice.PracticePage` asks practice questions with hints, and `review.QuizReviewPage` shows scored answers.
"""

"""Assignments and quizzes, as staff manage them.

Start with `coursework`, whose `Coursework` represents either kind, whether it is new, a draft or published.
`posting` copies an item to other courses, `links` records where its copies are, and `corrections` applies a
later edit to those copies. `printing` and `on_paper` prepare tests on paper, and `unpublishing` turns a quiz
back into a draft.
"""

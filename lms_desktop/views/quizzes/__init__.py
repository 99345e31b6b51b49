"""Screens for writing, taking and monitoring quizzes.

`items` displays and edits a single question, `bank` manages a course's questions, `attempts` has the
student's pages, and `monitor` has the staff's live view and results. Start with `items.item_view.ItemView`,
then read `attempts.attempt_page`.
"""

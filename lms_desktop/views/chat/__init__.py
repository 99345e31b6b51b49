"""The page on which a user talks to the tutor.

It is apart from `views.tutor` because it shows quiz questions, and the pages of quizzes use the tutor's
widgets.
"""

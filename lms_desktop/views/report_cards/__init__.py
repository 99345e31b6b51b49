"""The screens for term grades and report cards.

Read the modules in the order of the work. In `term_grades`, each course's instructors issue grades and
comments for a term. In `class_page`, the class teacher (homeroom teacher) adds comments, and signs
and releases the cards. In `card_view`, a student reads their card. `editing` has the widgets that the first
two share.
"""

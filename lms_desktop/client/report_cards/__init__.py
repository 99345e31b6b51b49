"""Issuing term grades, and signing, releasing and checking report cards.

Each subject's instructors issue a term grade and a comment to the student's tutor group: the course of their
class teacher, which is unrelated to the AI tutor. The class teacher signs a card that combines the subjects,
and releases it to the student. Signing also stores a seal, a public record of the card's number and hash,
against which a copy can be checked.

Start with `issuing.TermSheet` for the subject's side and `class_cards.CardSheet` for the class teacher's.
Then read `signing` and `checking`.
"""

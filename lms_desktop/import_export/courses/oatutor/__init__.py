"""Imports the maths problems of OATutor (Pardos et al., 2023), as published in CAHLR/OATutor-Content.

In OATutor a lesson has problems, a problem has steps, and a step has an answer key and hints. Each chosen
lesson becomes a practice quiz, and each step a question. A problem is held back, that is, skipped with a
reason, if it is broken, has no open licence or seems to have a wrong key.

Start with `collection.OATutorCollection`, then `problems.convert_problem`. `files` has the JSON schemas,
`keys` chooses the question type for each answer, and `recomputation` checks the keys.
"""

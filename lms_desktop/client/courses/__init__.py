"""Courses, their members and their content.

Start with `course`, which creates, queries and edits a course. Then read `plan`, whose `Plan` is the ordered
list of a course's headings, materials and assignments, and `drafts`, whose `Draft` is an item that stays
encrypted until it is published. `versions` edits published items.

`staff` manages instructors, teaching assistants and their keys, and `groups` lists students by group.
`extensions`, `overrides` and `audience` make exceptions for individual students.
`copy` copies a whole course to later dates.
"""

"""Private messages between a student and the staff of a course.

Start with `threads`, which loads a `MessageThread`, sends replies and publishes answers to the class.
`sending` lets staff write to several students, each in a separate thread. `problem_reports` starts a thread
about a practice question.
"""

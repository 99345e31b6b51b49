"""Private messages between students and course staff.

Start with `threads.ThreadCreate` and `threads.ThreadPost`, which are encrypted for one student and the staff.
With `threads.ClassAnswer`, staff publish an answer to the whole class. Conversations between classmates are
in `school.discussions`.
"""

"""The demo school's people, courses and work. It is all written through the client API.

Start with `timeline.Timeline`, which plays scheduled actions on a clock that starts in the past, so that past
work has past dates. `algorithms` and `biology` schedule the two courses with the helpers in `homework`.
`people` defines the students and how well each does. Most other modules add the sample data of one feature.
"""

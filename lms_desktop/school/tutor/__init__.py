"""The settings and stored conversations of the tutor, which answers students' questions about a course.

Start with `tutor.TutorConfigure`, with which staff limit the tutor, and `tutor.TutorExchange`, which stores
one encrypted question and its answer. The answers are produced in `lms_desktop.tutor`.
"""

"""Practice on a device, which works offline once a set is open.

`copies` keeps the course's open quizzes, `rounds` keeps the student's place in them, and `results` sends her
first tries. The rules are those of `client.tutor`.

This package and the screens that import it are not part of the first download (`gateway.site`). Other
modules reach them through `screens.practice`.
"""

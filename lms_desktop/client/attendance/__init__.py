"""Taking attendance, and calculating each student's totals.

A mark says whether a student was present, late, absent or excused in one lesson. Teachers can mark the same
lesson on disconnected computers, so every save is kept and the saves are merged when they are read.

Start with `register`, which loads a course's lessons as a `Register`. `marking` saves a teacher's
`MarkSheet`, and `merging` combines the saves into a `Lesson`. `signed_in` suggests who is present, and
`export` writes CSV.
"""

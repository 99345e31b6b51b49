"""The data from which apps calculate course totals, besides the grades of assignments.

- `gradebook`: grading schemes (`CourseScheme`), manual columns and overrides of totals. Start here.
- `terms`: the periods of the school year.
- `grade_transfers`: copying the grades of a student who moves to another course.

Totals are not stored. Apps calculate them with `assessment.totals`.
"""

"""Report cards, which combine a student's term grades from all their courses.

Read the modules in the order of the work:

- `tutor_groups`: each class has a tutor group (a homeroom), the course whose instructors make its cards. It
  is unrelated to the tutor that answers questions.
- `term_reports`: each course issues a `TermReport` about each student to their tutor group.
- `cards`: the tutor group signs a `ReportCard`.
- `seals`: the command that stores a card also publishes its number and hash, which are never reused.
- `card_style`: the school's heading, logo and scale.
- `closed_terms`: once a term is closed, only a `TermCorrection` changes an issued grade.
"""

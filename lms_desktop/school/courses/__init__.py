"""Courses and their content.

- `courses`: staff, enrolments, groups, keys and the permission checks that other rules use. Start here.
- `assignments`, `quiz_definition`, `materials`, `sections`, `announcements`, `images`: what staff publish.
- `drafts`, `embargo`: content that students cannot read yet, and scheduled publishing.
- `plan`, `plan_items`: the ordered list of a course's items.
- `overrides`: extensions and exemptions for individual students.
"""

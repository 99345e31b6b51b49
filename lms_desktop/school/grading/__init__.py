"""Grades and feedback on students' work.

Start with `grades`: `GradeDraft` saves a grade that only staff can decrypt, and `GradeRelease` gives the
student its key. `rubrics`, `annotations`, `comment_bank` and `regrade_requests` declare the related records.
`rewrap` restores access to encrypted work after a student's keys or group change, and `offline` lists the
files that a laptop needs for grading without a network.
"""

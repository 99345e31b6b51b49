"""Attendance: whether each student was present at each lesson.

Start with `attendance.LessonChange`, the encrypted record of one save of a lesson's attendance. The
instructors' apps decrypt and merge these records, because nodes cannot read them.
"""

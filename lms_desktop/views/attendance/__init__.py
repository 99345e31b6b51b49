"""The screens on which staff take and review attendance.

Start with `lesson_page.LessonPage`, where an instructor gives each student a mark, such as present or absent,
in a `grid.RollGrid`. `overview.AttendancePage` lists a course's lessons and each student's totals.
"""

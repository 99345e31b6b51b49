"""The screens on which staff follow individual students across their courses.

Start with `student_page.StudentPage`, which shows one student's totals, missing work, attendance and
messages. `attention` has the dashboard's "Needs attention" card and the page with its full list.
"""

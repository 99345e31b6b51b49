"""The dashboard's button for taking attendance in today's lesson."""

from collections.abc import Sequence
from functools import partial

from PySide6.QtWidgets import QPushButton

from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.views.attendance.routes import lesson_route
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import attach_menu, button, escape_mnemonics

NAME = "dashboard.attendance"


def take_attendance_button(context: PageContext, courses: Sequence[CourseRow]) -> QPushButton:
    """Return a button that opens today's lesson of the only course, or offers a menu of several."""
    take = button(_("Ta&ke attendance"), NAME, icon_name="check")
    if len(courses) == 1:
        take.clicked.connect(lambda: context.navigate(lesson_route(courses[0])))
        return take
    entries = [
        (str(row.course), "book", _describe(row), partial(context.navigate, lesson_route(row)))
        for row in courses
    ]
    return attach_menu(take, NAME, entries)


def _describe(course: CourseRow) -> str:
    """Return a course's title with its code, because a teacher's courses often share a title."""
    return escape_mnemonics("  ·  ".join(filter(None, (course.content.title, course.content.code))))

"""Links to attendance, and the names of lessons."""

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.i18n import _, format_long_date, format_short_date
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.views.screen.page import Route


def lesson_route(course: CourseRow, key: LessonKey | None = None) -> Route:
    """Return the route of a lesson, by default today's latest."""
    return Route("lesson", course.course, course.content.title, key)


def lesson_title(key: LessonKey, *, is_short: bool = False) -> str:
    """Return a lesson's date, with its number unless it is the first of its day."""
    day = format_short_date(key.day) if is_short else format_long_date(key.day)
    return day if key.number == 1 else _("{day}, lesson {number}").format(day=day, number=key.number)

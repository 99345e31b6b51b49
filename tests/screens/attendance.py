"""Screenshots of a lesson's attendance and of a course's overview."""

from datetime import timedelta

from PySide6.QtWidgets import QPushButton

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.marking import blank_sheet, save_marks
from lms_desktop.client.attendance.register import load_register, school_today
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.window import AppWindow
from tests.support.courses.attendance import mark_lesson
from tests.views.camera import Camera
from tests.views.school import current_page


async def attendance_screens(camera: Camera, window: AppWindow, course: int) -> None:
    """Capture a course that the user of `window` teaches. Today's lesson has an unresolved mark."""
    staff = current_page(window).session
    today = LessonKey(await school_today(staff))
    before = await load_register(staff, course=course)
    first, second, *others = (attendee.student for attendee in before.attendees)
    for days, mark in enumerate((Mark.LATE, Mark.ABSENT, Mark.EXCUSED)):
        marks = dict.fromkeys((first, *others), Mark.PRESENT) | {second: mark}
        await mark_lesson(staff, course, LessonKey(today.day - timedelta(days)), marks)
    await save_marks(staff, before, blank_sheet(before, today).with_marks({first: Mark.ABSENT}))
    await camera.capture_page("attendance-lesson", window, Route("lesson", course))
    await camera.capture_page("attendance", window, Route("attendance", course))
    (add,) = current_page(window).findChildren(QPushButton, "attendance.add")
    add.click()
    await camera.capture_open_dialog("attendance-add-lesson", window, "add_lesson")

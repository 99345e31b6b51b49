"""The pictures of what a course's staff do: called by `tests.screens` for each scheme."""

from __future__ import annotations

import time
from typing import Any

from msgspec.structs import replace
from PySide6.QtWidgets import QDialog, QTabWidget

from lms_desktop.client.courses import announcements, drafts, extensions, versions
from lms_desktop.client.courses import course as courses_api
from lms_desktop.resources import resource
from lms_desktop.school.announcements import Announcement
from lms_desktop.school.assignments import Assignment
from lms_desktop.school.courses import Course
from lms_desktop.school.materials import Material
from lms_desktop.views.courses.announcements import AnnouncementDialog
from lms_desktop.views.courses.dialogs import (
    AssignmentDialog,
    CopyDialog,
    EnrolDialog,
    GroupDialog,
    StaffDialog,
)
from lms_desktop.views.courses.publishing import LaterDialog
from lms_desktop.views.courses.roll import DueDialog, ExcuseDialog, ExtendDialog, ListPage
from lms_desktop.views.courses.versions import VersionsDialog
from lms_desktop.views.frame.window import AppWindow
from lms_desktop.views.screen.page import Place
from tests.views.barrier import rendered
from tests.views.camera import Camera
from tests.views.school import page_of

HOUR_MS = 3_600_000


async def course_screens(camera: Camera, window: AppWindow, page: courses_api.CourseDetails) -> None:
    """An instructor's course with something in each part, its lists and its dialogs."""
    session, shell = window.session, window.shell
    assert session is not None
    assert shell is not None
    context, course = shell.context, page.row.course
    card, material = page.assignments[0], page.materials[0]
    students = [member for member in page.members if not member.staff]
    if not page.announcements:
        await announcements.publish(
            session,
            course=course,
            content=Announcement(
                "Room 12 tomorrow",
                "We meet in room 12, not in the library.\nBring what you have of <b>part B</b>.",
            ),
        )
        await courses_api.edit_material(
            session,
            material=material.material,
            replaces=material.revision,
            content=Material(material.content.title),
            paths=[resource("courses", "sample-halving-1.pdf")],
        )
        soon = int(time.time() * 1000) + 20 * HOUR_MS
        text = "Trace the search on paper, then in Python."
        essay = Assignment("Searching twice as fast", text, None, soon + 90 * HOUR_MS, session.zone, 1000)
        sheet = await drafts.checked([resource("courses", "sample-halving-1.pdf")])
        await drafts.keep(session, course=course, content=essay)
        await drafts.keep(
            session, course=course, content=replace(essay, title="Test on Monday"), files=sheet, at=soon
        )
        await drafts.keep(session, course=course, content=Announcement("No class on Friday", ""), at=soon)
        await extensions.extend(
            session,
            assignment=card.assignment,
            students=[students[-1].person],
            due_ms=max(card.content.due, int(time.time() * 1000)) + 50 * HOUR_MS,
            reason="A broken wrist",
        )
        await extensions.excuse(
            session,
            assignment=card.assignment,
            students=[students[1].person],
            excused=True,
            reason="Ill all week",
        )
    await camera.screen("course-staff", window, Place("course", course))
    tabs = window.findChild(QTabWidget, "course.tabs")
    assert tabs is not None
    for number, name in enumerate(("materials", "announcements", "people"), start=1):
        tabs.setCurrentIndex(number)
        await rendered(window)
        camera.shoot(f"course-staff-{name}", window)
    await camera.screen("roll", window, Place("roll", card.assignment, card.content.title))
    shown = page_of(window)
    assert isinstance(shown, ListPage)
    shown.show_only.setCurrentIndex(4)
    await rendered(window)
    camera.shoot("roll-everyone", window)
    await camera.screen("readers", window, Place("readers", material.material, material.content.title))
    (told, *_rest) = await announcements.announcements(session, course)
    place = Place("readers", told.announcement, told.content.title, "announcement")
    await camera.screen("announcement-readers", window, place)
    newest, *_older = await versions.versions(session, Material, material.material)
    await camera.screen("earlier", window, Place("earlier", newest.revision, newest.content.title, newest))
    changed = next(
        one
        for one in (await courses_api.course_page(session, course=course)).assignments
        if one.assignment == card.assignment
    )
    of_staff: list[Any] = [*await drafts.drafts(session, course=course)]
    draft, planned = (each for each in of_staff if isinstance(each.content, Assignment))
    form = AssignmentDialog(window, context, course, draft, lambda: None)
    due = DueDialog(window, context, changed, lambda: None)
    due.due.setDateTime(due.due.dateTime().addDays(-20))
    dialogs: dict[str, QDialog] = {
        "enrol-dialog": EnrolDialog(window, context, course, lambda: None),
        "extension-dialog": ExtendDialog(
            window, context, card.assignment, lambda: None, students=[students[0].person]
        ),
        "excuse-dialog": ExcuseDialog(window, context, card.assignment, lambda: None, excused=True),
        "due-dialog": due,
        "draft-new": AssignmentDialog(window, context, course, None, lambda: None),
        "draft-later": LaterDialog(form, planned.row.planned),
        "draft-dialog": form,
        "draft-planned": AssignmentDialog(window, context, course, planned, lambda: None),
        "staff-dialog": StaffDialog(window, context, course, lambda: None),
        "group-dialog": GroupDialog(window, context, page, page.groups[0], lambda: None),
        "copy-dialog": CopyDialog(window, context, course, lambda _made: None),
        "versions-material": VersionsDialog(window, context, Material, material.material),
        "versions-assignment": VersionsDialog(window, context, Assignment, card.assignment),
        "announcement-dialog": AnnouncementDialog(window, context, course, told, lambda: None),
    }
    for name, dialog in dialogs.items():
        await camera.dialog(name, window, dialog)
    made = await courses_api.create_course(session, Course("A course of tomorrow", "NEW-1", ""))
    await camera.screen("course-empty", window, Place("course", made.made))
    await courses_api.archive_course(session, course=made.made)


async def school_announcements(camera: Camera, window: AppWindow, course: int) -> None:
    """An administrator's announcements, and a substitute appointed with the recovery key."""
    session, shell = window.session, window.shell
    assert session is not None
    assert shell is not None
    if not await announcements.announcements(session):
        await announcements.publish(
            session, course=0, content=Announcement("The school closes at noon on Friday", "")
        )
    await camera.screen("announcements", window, Place("announcements"))
    await camera.screen("course-administrator", window, Place("course", course))
    await camera.dialog("staff-kit-dialog", window, StaffDialog(window, shell.context, course, lambda: None))

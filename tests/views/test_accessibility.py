"""Accessibility checks on every page and dialog."""

import gc
import re
from collections.abc import Callable

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QDialog

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.files.printouts import PrintableInvitation
from lms_desktop.client.machines import machines as machines_api
from lms_desktop.client.people import people as people_api
from lms_desktop.client.session import Role
from lms_desktop.demo.launcher.window import DemoLauncherWindow
from lms_desktop.resources import resource
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.tutor.tutor import TutorMode, TutorSettingRow
from lms_desktop.views.courses.announcements import AnnouncementDialog
from lms_desktop.views.courses.dialogs import (
    CopyCourseDialog,
    CourseDialog,
    EnrolDialog,
    GroupDialog,
    StaffDialog,
)
from lms_desktop.views.courses.material_dialogs import (
    EditFilesDialog,
    LinkDialog,
    MaterialFilesDialog,
)
from lms_desktop.views.courses.posting import PostDialog, PostedItem
from lms_desktop.views.courses.publishing import ScheduleDialog
from lms_desktop.views.courses.submission_list import ExemptionDialog, ExtensionDialog
from lms_desktop.views.courses.versions import VersionHistoryDialog
from lms_desktop.views.machines.machine_dialogs import (
    LabShutdownDialog,
    ProvisioningDialog,
    ProvisioningFilesDialog,
    RenameMachineDialog,
)
from lms_desktop.views.messages.reply_form import PagePickerDialog
from lms_desktop.views.people.invitations import InvitationsDialog
from lms_desktop.views.people.people import AddPersonDialog, EditPersonDialog
from lms_desktop.views.plan.section_dialog import SectionDialog
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.diagnostics import DiagnosticsDialog
from lms_desktop.views.shell.settings import SchoolSettingsDialog
from lms_desktop.views.shell.shortcuts import ShortcutsDialog
from lms_desktop.views.submissions.sync_status import SyncStatusDialog
from lms_desktop.views.tutor.tutor_management import TutorSettingDialog
from tests.views.accessibility import (
    find_accessibility_problems,
    find_interactive_widgets,
    find_invalid_wrappers,
    find_label_problems,
)
from tests.views.actor import Actor

DEFAULT_TUTOR_SETTING = TutorSettingRow(1, 0, "", None, TutorMode.ON, None, None, None, "")
MACHINE_BY_USER = {"mia": "B", "omar": "C", "ines": "A"}


def first_course(actor: Actor) -> courses_api.CourseDetails:
    cards = actor.run(courses_api.list_courses(actor.window.session))
    card = next(card for card in cards if card.content.title == "Introduction to Algorithms")
    return actor.run(courses_api.load_course_details(actor.window.session, course=card.course))


def reachable_routes(actor: Actor) -> list[Route]:
    """Return the routes to check for the signed-in user's role."""
    page = first_course(actor)
    course, assignment = Route("course", page.row.course), page.assignments[0].assignment
    material = Route("material", page.materials[0].material, page.materials[0].content.title, page.row.course)
    return {
        Role.STUDENT: [
            Route("student"),
            course,
            material,
            Route("assignment", assignment),
            Route("attachments", assignment, "Task", page.row.course),
            Route("ask", page.row.course, page.row.content.title),
            Route("ask", page.row.course, page.row.content.title, assignment),
            Route("questions"),
            Route("grades"),
            Route("course_grades", page.row.course),
            Route("settings"),
        ],
        Role.INSTRUCTOR: [
            Route("instructor"),
            Route("courses"),
            course,
            material,
            Route("grading", assignment),
            Route("live", assignment),
            Route("edit_coursework", assignment),
            Route("gradebook", page.row.course),
            Route("coursework", assignment, "Task"),
            Route("read_status", page.materials[0].material, "Reading"),
            Route("staff_questions"),
            Route("student_page", next(iter(page.progress), 0)),
            Route("attention"),
            Route("tutor", page.row.course, page.row.content.title),
        ],
        Role.ADMINISTRATOR: [
            Route("administrator"),
            Route("people"),
            Route("machines"),
            Route("audit"),
            Route("backup"),
            Route("announcements"),
            course,
        ],
    }[actor.window.session.person.role]


@pytest.mark.parametrize("username", MACHINE_BY_USER)
def test_every_page_is_accessible(open_app, username: str) -> None:
    actor: Actor = open_app(MACHINE_BY_USER[username]).sign_in(username)
    for route in reachable_routes(actor):
        actor.window.shell.navigate(route)
        actor.settle()
        assert find_label_problems(actor.window) == [], route
        assert not re.search(r"\braft\b", actor.visible_text(), re.IGNORECASE)
        for _press in range(9):
            QTest.keyClick(actor.window.focusWidget() or actor.window, Qt.Key.Key_Tab)
    assert find_accessibility_problems(actor.window) == [], route
    gc.collect()
    assert find_invalid_wrappers(actor.window) == []


@pytest.mark.parametrize("title", ["Search by Halves", "Sorting by Hand"])
def test_submission_review_is_accessible(open_app, title: str) -> None:
    actor: Actor = open_app("B").sign_in("mia")
    (card,) = (card for card in first_course(actor).assignments if card.content.title == title)
    actor.window.shell.navigate(Route("assignment", card.assignment))
    actor.settle()
    if not actor.page.submit_panel.selection.picker.drop_zone.isVisible():
        actor.page.submit_panel.resubmit_button.click()
        actor.wait_until(lambda: actor.page.submit_panel.receipt.card)
        assert find_label_problems(actor.window) == []
    actor.page.submit_panel.selection.picker.drop_zone.dropped.emit(
        resource("courses", "sample-profile-1.pdf")
    )
    actor.wait_until(lambda: actor.page.submit_panel.submit_button.isVisible())
    assert find_label_problems(actor.window) == []


def load_machines(actor: Actor) -> machines_api.MachinesOverview:
    return actor.run(machines_api.load_overview(actor.window.session))


DIALOGS: dict[str, tuple[str, Callable[[Actor], QDialog]]] = {
    "school": ("ines", lambda a: SchoolSettingsDialog(a.window, a.page.context, lambda: None)),
    "course": ("omar", lambda a: CourseDialog(a.window, a.page.context, None, lambda: None)),
    "new files": ("omar", lambda a: MaterialFilesDialog(a.window, a.page.context, 1, lambda: None)),
    "other files": (
        "omar",
        lambda a: EditFilesDialog(a.window, a.page.context, 1, first_course(a).materials[0], lambda: None),
    ),
    "link": ("omar", lambda a: LinkDialog(a.window, a.page.context, 1, None, lambda: None)),
    "section": ("omar", lambda a: SectionDialog(a.window, a.page.context, 1, None, lambda: None)),
    "later": (
        "omar",
        lambda a: ScheduleDialog(LinkDialog(a.window, a.page.context, 1, None, lambda: None).publisher, None),
    ),
    "group": ("omar", lambda a: GroupDialog(a.window, a.page.context, first_course(a), None, lambda: None)),
    "extension": (
        "omar",
        lambda a: ExtensionDialog(
            a.window, a.page.context, first_course(a).assignments[0].assignment, lambda: None
        ),
    ),
    "excuse": (
        "omar",
        lambda a: ExemptionDialog(
            a.window,
            a.page.context,
            first_course(a).assignments[0].assignment,
            lambda: None,
            exempt=True,
        ),
    ),
    "post": ("omar", lambda a: PostDialog(a.window, a.page.context, PostedItem(1, 1, "Essay", 0))),
    "staff": (
        "omar",
        lambda a: StaffDialog(a.window, a.page.context, first_course(a).row.course, lambda: None),
    ),
    "substitute": (
        "ines",
        lambda a: StaffDialog(a.window, a.page.context, first_course(a).row.course, lambda: None),
    ),
    "copy": (
        "omar",
        lambda a: CopyCourseDialog(a.window, a.page.context, first_course(a).row.course, lambda _: None),
    ),
    "material versions": (
        "omar",
        lambda a: VersionHistoryDialog(
            a.window, a.page.context, Material, first_course(a).materials[0].material
        ),
    ),
    "assignment versions": (
        "omar",
        lambda a: VersionHistoryDialog(
            a.window, a.page.context, Assignment, first_course(a).assignments[0].assignment
        ),
    ),
    "announcement": ("omar", lambda a: AnnouncementDialog(a.window, a.page.context, 1, None, lambda: None)),
    "enrol": (
        "omar",
        lambda a: EnrolDialog(a.window, a.page.context, first_course(a).row.course, lambda: None),
    ),
    "person": ("ines", lambda a: AddPersonDialog(a.window, a.page.context, lambda _: None)),
    "invitations": (
        "ines",
        lambda a: InvitationsDialog(
            a.window,
            a.page.context,
            (PrintableInvitation("Nils", "nils", Role.STUDENT, "abacus acorn", "S"),),
        ),
    ),
    "person edit": (
        "ines",
        lambda a: EditPersonDialog(
            a.window, a.page.context, a.run(people_api.list_accounts(a.window.session))[0], lambda: None
        ),
    ),
    "provisioning": ("ines", lambda a: ProvisioningDialog(a.window, a.page.context)),
    "provisioning files": ("ines", lambda a: ProvisioningFilesDialog(a.window, a.page.context)),
    "rename machine": (
        "ines",
        lambda a: RenameMachineDialog(a.window, a.page.context, load_machines(a).machines[0], lambda: None),
    ),
    "shutdown_check": ("ines", lambda a: LabShutdownDialog(a.window, a.window.messages, load_machines(a))),
    "doctor": ("ines", lambda a: DiagnosticsDialog(a.window, a.page.context)),
    "tutor setting": (
        "omar",
        lambda a: TutorSettingDialog(a.window, a.page.context, DEFAULT_TUTOR_SETTING, lambda: None),
    ),
    "page picker": (
        "omar",
        lambda a: PagePickerDialog(a.window, a.page.context, first_course(a).row.course, lambda _: None),
    ),
    "waiting": ("omar", lambda a: SyncStatusDialog(a.window, a.window.session, a.window.messages)),
    "keys": ("omar", lambda a: ShortcutsDialog(a.window, a.window.messages, ())),
}


@pytest.mark.parametrize("username", ["omar", "ines"])
def test_every_dialog_is_accessible_and_closes_on_escape(open_app, username: str) -> None:
    actor: Actor = open_app(MACHINE_BY_USER[username]).sign_in(username)
    for name, (owner, make_dialog) in DIALOGS.items():
        if owner == username:
            dialog = make_dialog(actor)
            dialog.open()
            actor.wait_until(lambda dialog=dialog: dialog.isVisible() and not dialog.tasks.running)
            assert find_label_problems(dialog) == [], name
            done: list[int] = []
            dialog.finished.connect(done.append)
            QTest.keyClick(dialog, Qt.Key.Key_Escape)
            if name == "invitations":  # Discarding unsaved codes needs a second press.
                assert not done
                QTest.keyClick(dialog, Qt.Key.Key_Escape)
            assert done == [0], name


def test_demo_launcher_is_accessible(school, run, qtbot) -> None:
    chooser = DemoLauncherWindow(school)
    qtbot.addWidget(chooser)
    chooser.show()
    run.until(lambda: not chooser.tasks.running)
    assert find_label_problems(chooser) == []
    run(chooser.shutdown())


def test_tab_cycles_sidebar_header_and_page_and_enter_activates(open_app) -> None:
    actor: Actor = open_app("B").sign_in("mia")
    expected = {
        widget.objectName() for widget in find_interactive_widgets(actor.window) if widget.isEnabled()
    }
    actor.window.activateWindow()
    actor.wait_until(actor.window.isActiveWindow)
    actor.find("nav.student").setFocus()
    reached = ["nav.student"]
    while len(reached) <= len(expected):
        QTest.keyClick(actor.window.focusWidget(), Qt.Key.Key_Tab)
        name = actor.window.focusWidget().objectName()
        if name == reached[0]:
            break
        reached.append(name)
    assert set(reached) == expected
    order = [name.split(".")[0] for name in reached]
    assert order == sorted(order, key=["nav", "header", "page", "dashboard"].index), reached
    QTest.keyClick(actor.window.focusWidget(), Qt.Key.Key_Backtab)
    assert actor.window.focusWidget().objectName() == reached[-1]

    actor.find("nav.grades").setFocus()
    QTest.keyClick(actor.find("nav.grades"), Qt.Key.Key_Return)
    actor.settle()
    actor.wait_for_text("Course totals")
    assert actor.page.objectName() == "page.grades"

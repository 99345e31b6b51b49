"""The gate on every screen and dialog: names for all that takes the focus, plain words, all by keyboard."""

import gc
import re
from collections.abc import Callable

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QDialog

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.files.documents import Slip
from lms_desktop.client.machines import machines as machines_api
from lms_desktop.client.people import people as people_api
from lms_desktop.client.session import Role
from lms_desktop.resources import resource
from lms_desktop.school.assignments import Assignment
from lms_desktop.school.materials import Material
from lms_desktop.school.tutor import TutorMode, TutorSettingRow
from lms_desktop.views.courses.announcements import AnnouncementDialog
from lms_desktop.views.courses.dialogs import (
    AssignmentDialog,
    CopyDialog,
    CourseDialog,
    EnrolDialog,
    GroupDialog,
    StaffDialog,
)
from lms_desktop.views.courses.material_dialogs import (
    ChangeFilesDialog,
    LinkDialog,
    MaterialFilesDialog,
    PageDialog,
    SectionDialog,
)
from lms_desktop.views.courses.publishing import LaterDialog
from lms_desktop.views.courses.roll import DueDialog, ExcuseDialog, ExtendDialog
from lms_desktop.views.courses.versions import VersionsDialog
from lms_desktop.views.frame.doctor import DoctorDialog
from lms_desktop.views.frame.settings import SchoolDialog
from lms_desktop.views.frame.shortcuts import ShortcutsDialog
from lms_desktop.views.machines.chooser import ChooserWindow
from lms_desktop.views.machines.machine_dialogs import (
    FilesDialog,
    ProvisioningDialog,
    RenameDialog,
    RoomDialog,
)
from lms_desktop.views.people.people import AddDialog, EditDialog
from lms_desktop.views.people.slips import SlipsDialog
from lms_desktop.views.questions.reply import PagePickerDialog
from lms_desktop.views.questions.tutor import TutorSettingDialog
from lms_desktop.views.screen.page import Place
from lms_desktop.views.work.waiting import WaitingDialog
from tests.views.actor import Actor
from tests.views.gate import all_faults, faults, interactive, taken_apart

NEVER_SET = TutorSettingRow(1, 0, "", None, TutorMode.ON, None, None, None, "")
SEATS = {"mia": "B", "omar": "C", "ines": "A"}


def first_course(actor: Actor) -> courses_api.CourseDetails:
    cards = actor.run(courses_api.courses(actor.window.session))
    card = next(card for card in cards if card.content.title == "Introduction to Algorithms")
    return actor.run(courses_api.course_page(actor.window.session, course=card.course))


def places(actor: Actor) -> list[Place]:
    """Every place that this person can go to."""
    page = first_course(actor)
    course, assignment = Place("course", page.row.course), page.assignments[0].assignment
    material = Place("material", page.materials[0].material, page.materials[0].content.title, page.row.course)
    return {
        Role.STUDENT: [
            Place("student"),
            course,
            material,
            Place("assignment", assignment),
            Place("brief", assignment, "Task", page.row.course),
            Place("ask", page.row.course, page.row.content.title),
            Place("ask", page.row.course, page.row.content.title, assignment),
            Place("questions"),
            Place("grades"),
            Place("settings"),
        ],
        Role.INSTRUCTOR: [
            Place("instructor"),
            Place("courses"),
            course,
            material,
            Place("grading", assignment),
            Place("gradebook", page.row.course),
            Place("roll", assignment, "Task"),
            Place("readers", page.materials[0].material, "Reading"),
            Place("answering"),
            Place("tutor", page.row.course, page.row.content.title),
        ],
        Role.ADMINISTRATOR: [
            Place("administrator"),
            Place("people"),
            Place("machines"),
            Place("audit"),
            Place("backup"),
            Place("announcements"),
            course,
        ],
    }[actor.window.session.person.role]


@pytest.mark.parametrize("login", SEATS)
def test_every_screen_names_all_that_takes_the_focus(seat, login: str) -> None:
    actor: Actor = seat(SEATS[login]).sign_in(login)
    for place in places(actor):
        actor.window.shell.go(place)
        actor.settle()
        assert faults(actor.window) == [], place
        assert not re.search(r"\braft\b", actor.texts(), re.IGNORECASE)
        for _press in range(9):
            QTest.keyClick(actor.window.focusWidget() or actor.window, Qt.Key.Key_Tab)
    assert all_faults(actor.window) == [], place
    gc.collect()
    assert taken_apart(actor.window) == []


@pytest.mark.parametrize("title", ["Search by Halves", "Sorting by Hand"])
def test_a_hand_in_under_review_passes_the_gate(seat, title: str) -> None:
    actor: Actor = seat("B").sign_in("mia")
    (card,) = (card for card in first_course(actor).assignments if card.content.title == title)
    actor.window.shell.go(Place("assignment", card.assignment))
    actor.settle()
    if not actor.page.hand_in.drop.isVisible():
        actor.page.hand_in.again.click()
        actor.waits(lambda: actor.page.hand_in.receipt.card)
        assert faults(actor.window) == []
    actor.page.hand_in.drop.dropped.emit(resource("courses", "sample-profile-1.pdf"))
    actor.waits(lambda: actor.page.hand_in.submit.isVisible())
    assert faults(actor.window) == []


def machines_of(actor: Actor) -> machines_api.MachinesOverview:
    return actor.run(machines_api.machines_page(actor.window.session))


DIALOGS: dict[str, tuple[str, Callable[[Actor], QDialog]]] = {
    "school": ("ines", lambda a: SchoolDialog(a.window, a.page.context, lambda: None)),
    "course": ("omar", lambda a: CourseDialog(a.window, a.page.context, None, lambda: None)),
    "new files": ("omar", lambda a: MaterialFilesDialog(a.window, a.page.context, 1, None, lambda: None)),
    "other files": (
        "omar",
        lambda a: ChangeFilesDialog(a.window, a.page.context, 1, first_course(a).materials[0], lambda: None),
    ),
    "link": ("omar", lambda a: LinkDialog(a.window, a.page.context, 1, None, lambda: None)),
    "section": ("omar", lambda a: SectionDialog(a.window, a.page.context, 1, None, lambda: None)),
    "page": ("omar", lambda a: PageDialog(a.window, a.page.context, 1, None, lambda: None)),
    "later": (
        "omar",
        lambda a: LaterDialog(LinkDialog(a.window, a.page.context, 1, None, lambda: None), None),
    ),
    "assignment": ("omar", lambda a: AssignmentDialog(a.window, a.page.context, 1, None, lambda: None)),
    "group": ("omar", lambda a: GroupDialog(a.window, a.page.context, first_course(a), None, lambda: None)),
    "extension": (
        "omar",
        lambda a: ExtendDialog(
            a.window, a.page.context, first_course(a).assignments[0].assignment, lambda: None
        ),
    ),
    "excuse": (
        "omar",
        lambda a: ExcuseDialog(
            a.window,
            a.page.context,
            first_course(a).assignments[0].assignment,
            lambda: None,
            excused=True,
        ),
    ),
    "due": (
        "omar",
        lambda a: DueDialog(a.window, a.page.context, first_course(a).assignments[0], lambda: None),
    ),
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
        lambda a: CopyDialog(a.window, a.page.context, first_course(a).row.course, lambda _: None),
    ),
    "material versions": (
        "omar",
        lambda a: VersionsDialog(a.window, a.page.context, Material, first_course(a).materials[0].material),
    ),
    "assignment versions": (
        "omar",
        lambda a: VersionsDialog(
            a.window, a.page.context, Assignment, first_course(a).assignments[0].assignment
        ),
    ),
    "announcement": ("omar", lambda a: AnnouncementDialog(a.window, a.page.context, 1, None, lambda: None)),
    "enrol": (
        "omar",
        lambda a: EnrolDialog(a.window, a.page.context, first_course(a).row.course, lambda: None),
    ),
    "person": ("ines", lambda a: AddDialog(a.window, a.page.context, lambda _: None)),
    "slips": (
        "ines",
        lambda a: SlipsDialog(a.window, a.page.context, (Slip("Nils", "nils", Role.STUDENT, "words", "S"),)),
    ),
    "person edit": (
        "ines",
        lambda a: EditDialog(
            a.window, a.page.context, a.run(people_api.people(a.window.session))[0], lambda: None
        ),
    ),
    "provisioning": ("ines", lambda a: ProvisioningDialog(a.window, a.page.context)),
    "provisioning files": ("ines", lambda a: FilesDialog(a.window, a.page.context)),
    "machine's name": (
        "ines",
        lambda a: RenameDialog(a.window, a.page.context, machines_of(a).machines[0], lambda: None),
    ),
    "room": ("ines", lambda a: RoomDialog(a.window, a.window.messages, machines_of(a))),
    "doctor": ("ines", lambda a: DoctorDialog(a.window, a.page.context)),
    "tutor setting": (
        "omar",
        lambda a: TutorSettingDialog(a.window, a.page.context, NEVER_SET, lambda: None),
    ),
    "page picker": (
        "omar",
        lambda a: PagePickerDialog(a.window, a.page.context, first_course(a).row.course, lambda _: None),
    ),
    "waiting": ("omar", lambda a: WaitingDialog(a.window, a.window.session, a.window.messages)),
    "keys": ("omar", lambda a: ShortcutsDialog(a.window, a.window.messages, ())),
}


@pytest.mark.parametrize("login", ["omar", "ines"])
def test_every_dialog_passes_the_gate_and_closes_by_escape(seat, login: str) -> None:
    actor: Actor = seat(SEATS[login]).sign_in(login)
    for name, (whose, make) in DIALOGS.items():
        if whose == login:
            dialog = make(actor)
            dialog.open()
            actor.waits(lambda dialog=dialog: dialog.isVisible() and not dialog.tasks.running)
            assert faults(dialog) == [], name
            done: list[int] = []
            dialog.finished.connect(done.append)
            QTest.keyClick(dialog, Qt.Key.Key_Escape)
            if name == "slips":  # words that are not saved are given up only when asked twice
                assert not done
                QTest.keyClick(dialog, Qt.Key.Key_Escape)
            assert done == [0], name


def test_the_chooser_passes_the_gate(school, run, qtbot) -> None:
    chooser = ChooserWindow(school)
    qtbot.addWidget(chooser)
    chooser.show()
    run.until(lambda: not chooser.tasks.running)
    assert faults(chooser) == []
    chooser.finish()


def test_tab_goes_round_from_the_sidebar_over_the_header_to_the_screen_and_enter_presses(seat) -> None:
    actor: Actor = seat("B").sign_in("mia")
    wanted = {widget.objectName() for widget in interactive(actor.window) if widget.isEnabled()}
    actor.window.activateWindow()
    actor.waits(actor.window.isActiveWindow)
    actor.find("nav.student").setFocus()
    reached = ["nav.student"]
    while len(reached) <= len(wanted):
        QTest.keyClick(actor.window.focusWidget(), Qt.Key.Key_Tab)
        name = actor.window.focusWidget().objectName()
        if name == reached[0]:
            break
        reached.append(name)
    assert set(reached) == wanted
    order = [name.split(".")[0] for name in reached]
    assert order == sorted(order, key=["nav", "header", "page", "today"].index), reached
    QTest.keyClick(actor.window.focusWidget(), Qt.Key.Key_Backtab)
    assert actor.window.focusWidget().objectName() == reached[-1]

    actor.find("nav.grades").setFocus()
    QTest.keyClick(actor.find("nav.grades"), Qt.Key.Key_Return)
    actor.settle()
    actor.reads("My progress")
    assert actor.page.objectName() == "page.grades"

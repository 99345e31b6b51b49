"""A year's end, an August resit and a leaver's transcript, in a school that release 0.2.0 wrote.

Every change is made in a real window. Mia moves up, Yusuf leaves, and a newcomer has his name.
"""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest

from lms_desktop.client import formatting
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.rollover.course_setup import load_pending_copies
from lms_desktop.client.session import Role
from lms_desktop.demo.school import DemoPerson, DemoSchool, wait_for_voters
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.gradebook.calendar import CalendarSave
from lms_desktop.views.widgets.preferences import Preferences
from tests.support.pdf_text import text_of
from tests.support.polling import eventually
from tests.upgrade.golden.opening import another_computer, unpack
from tests.upgrade.golden.release import RELEASES, GoldenSchool
from tests.views.actor import Actor
from tests.views.course_page import open_tab
from tests.views.runner import Runner

LAST_DAY_OF_YEAR = 90
DAY_IN_AUGUST = 230
DAY_YEARS_LATER = 1300
GEOMETRY = "Géométrie Γεωμετρία"
ROLES = {"ines": Role.ADMINISTRATOR, "omar": Role.INSTRUCTOR, "tariq": Role.INSTRUCTOR}
ROSTER = "Nom;Prénom;Classe\r\nDemir;Yusuf;10A\r\nBlanc;Léa;10A\r\nLarsen;Mia;11A\r\n"


@dataclass
class UpdatedSchool:
    golden: GoldenSchool
    school: DemoSchool
    run: Runner

    @contextmanager
    def on_day(self, day: int) -> Iterator[None]:
        """Run the school's computer this many days after the school was written."""
        with another_computer(self.school.folder, self.golden.written_ms + day * DAY) as node:
            self.school.nodes = (node,)
            Preferences(node.user_data).language = "en"  # The school's language is French.
            self.run(node.wait_until_ready())
            self.run(wait_for_voters((node,)))
            yield

    @contextmanager
    def signed_in(self, username: str) -> Iterator[Actor]:
        actor = Actor(self.school, self.run, "A")
        try:
            yield actor.sign_in(username)
        finally:
            actor.close()


@pytest.fixture
def updated(run: Runner, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> UpdatedSchool:
    # `another_computer` moves only `time.time`, and the screens must follow it.
    monkeypatch.setattr(formatting, "time", SimpleNamespace(time_ns=lambda: int(time.time() * 1e9)))
    golden = unpack(RELEASES / "0.2.0", tmp_path)
    school = DemoSchool(tmp_path, ("A",))
    school.people = [DemoPerson(name, name, role, golden.passphrases[name]) for name, role in ROLES.items()]
    return UpdatedSchool(golden, school, run)


def read_table(actor: Actor, name: str) -> list[list[str]]:
    model = actor.find(name).model()
    actor.wait_until(model.rowCount)
    columns = range(model.columnCount())
    return [[model.index(row, column).data() for column in columns] for row in range(model.rowCount())]


def read_choices(actor: Actor, name: str) -> list[str]:
    box = actor.find(name)
    return [box.itemText(index) for index in range(box.count())]


def select_row(actor: Actor, name: str, cell: str) -> None:
    (row,) = (row for row, cells in enumerate(read_table(actor, name)) if cell in cells)
    table = actor.find(name)
    table.setCurrentIndex(table.model().index(row, 0))
    actor.settle()


def tick(actor: Actor, name: str, person: str) -> None:
    people = actor.find(name)
    actor.wait_until(people.count)
    (item,) = people.findItems(person, Qt.MatchFlag.MatchContains)
    QTest.mouseClick(people.viewport(), Qt.MouseButton.LeftButton, pos=people.visualItemRect(item).center())


def accept(actor: Actor, dialog: str) -> None:
    actor.press(f"{dialog}.ok", settle=False)
    actor.wait_until_closed(dialog)


def open_course(actor: Actor, title: str, tab: str, *, archived: bool = False) -> None:
    rows = actor.run(list_courses(actor.window.session, archived=True))
    (course_id,) = (row.course for row in rows if row.content.title == title and row.archived == archived)
    actor.press("nav.courses")
    actor.press(f"courses.{course_id}")
    open_tab(actor, tab)


def release_cards(actor: Actor) -> None:
    actor.press("report_cards.release", settle=False)
    accept(actor, "sign_cards")
    actor.wait_for_text("1 report card released")


def confirm_years(ines: Actor) -> None:
    ines.wait_until(lambda: ines.window.session.supports(CalendarSave))  # The update finishes by itself.
    ines.press("nav.school_settings")
    ines.press("settings.terms", settle=False)
    preview = ines.find("year_setup.preview")
    ines.wait_until(lambda: GEOMETRY in preview.toPlainText())
    ines.press("year_setup.ok", settle=False)
    ines.press("terms.cancel")


def name_class_teacher_and_keeper(ines: Actor, recovery_key: str) -> None:
    ines.press("nav.people")
    ines.press("people.classes")
    ines.press("classes.new")
    ines.type("edit_class.title", "12A")
    tick(ines, "edit_class.list", "Yusuf")
    accept(ines, "edit_class")
    select_row(ines, "classes.table", "12A")
    ines.press("classes.teacher")
    tick(ines, "class_teachers.list", "Tariq")
    accept(ines, "class_teachers")
    accept(ines, "classes")

    ines.press("nav.school_settings")
    ines.press("settings.keeper")
    ines.type("records_keeper.key", recovery_key)
    ines.find("records_keeper.person").setCurrentText("Ines Dahl (ines)")
    ines.press("records_keeper.ok", settle=False)
    ines.reauthenticate()
    ines.wait_until_closed("records_keeper")


def issue_grades(omar: Actor) -> None:
    open_course(omar, GEOMETRY, "gradebook")
    omar.press("gradebook.term_grades")
    assert [row[1] for row in read_table(omar, "term_grades.students")] == ["92.36% (A)", "60.82% (D)"]
    omar.press("term_grades.issue", settle=False)
    accept(omar, "issue_grades")
    omar.wait_for_text("Issued: 2 of 2")


def end_year(ines: Actor) -> None:
    ines.press("nav.school_settings")
    ines.press("settings.close_term")
    accept(ines, "close_term")
    ines.wait_for_text("Term 1 (This year) is closed")
    ines.press("nav.people")
    ines.press("people.next_year")
    assert ["Next, Term 2: 1 term grade not issued"] in read_table(ines, "next_year.unfinished")
    ines.press("next_year.start", settle=False)
    assert "cannot be opened again" in ines.visible_text(ines.dialog("start_year"))
    accept(ines, "start_year")
    ines.wait_until(lambda: "2027–28 is ready" in ines.visible_text(ines.page))


def import_roster(ines: Actor, path: Path) -> None:
    path.write_bytes(ROSTER.encode("cp1252"))
    ines.press("nav.people")
    ines.press("people.import", settle=False)
    ines.choose_file(path)
    assert read_table(ines, "import.matches")[0][1] == "Yusuf Demir · yusuf · Left the school"
    assert "New people are skipped until" in ines.visible_text()
    ines.press("import.different")
    ines.press("import.erasures")
    ines.press("import.ok", settle=False)
    assert {row[1] for row in read_table(ines, "invitations.table")} == {"lea.blanc", "yusuf.demir"}


def check_this_years_people(ines: Actor) -> None:
    ines.press("nav.people")
    courses = {row[1]: row[4] for row in read_table(ines, "people.table")}
    assert courses["omar"] == f"{GEOMETRY}, Next"
    ines.press("people.reset_many")
    ines.find("reset.group").setCurrentText(f"Course: {GEOMETRY}")
    assert len(ines.dialog("reset").choices.selected_people()) == 2, "Mia took last year's course"


def check_new_course(omar: Actor) -> None:
    async def has_copied() -> bool:
        return not await load_pending_copies(omar.window.session)

    omar.run(eventually(has_copied))
    open_course(omar, "Next", "plan")
    omar.wait_for_text("Posted")
    open_course(omar, GEOMETRY, "gradebook")
    omar.press("gradebook.term_grades")
    assert read_choices(omar, "term_grades.term") == ["Term 1 (2027–28)", "Term 2 (2027–28)"]


def correct_grades(omar: Actor) -> None:
    open_course(omar, GEOMETRY, "gradebook", archived=True)
    omar.press("gradebook.term_grades")
    for student, grade in (("Mia Larsen", "95"), ("Yusuf Demir", "75")):
        select_row(omar, "term_grades.students", student)
        omar.press("term_grades.correct")
        omar.type("correct_grade.grade", grade)
        omar.type("correct_grade.reason", "August resit")
        accept(omar, "correct_grade")
    open_course(omar, "Form 10", "report_cards", archived=True)
    assert read_choices(omar, "report_cards.term") == ["Term 1 (This year)", "Term 2 (This year)"]
    assert read_table(omar, "report_cards.students") == [["Mia Larsen", "Out of date", "95% (A)"]]
    release_cards(omar)


def show_transcript(ines: Actor, username: str) -> str:
    ines.press("nav.transcripts")
    select_row(ines, "transcripts.table", username)
    return ines.visible_text(ines.page)


def print_leavers_transcript(ines: Actor, path: Path) -> None:
    assert "No report cards yet" in show_transcript(ines, "yusuf.demir")
    mias = show_transcript(ines, "mia")
    assert "95% (A)" in mias
    assert "8153-0893-8263" in mias, "the card that 0.2.0 signed is still the current one"

    warning = "on no signed card"
    assert warning in show_transcript(ines, "yusuf"), "his class teacher never signed the corrected card"
    ines.press("transcripts.open_class.0")
    release_cards(ines)
    assert warning not in show_transcript(ines, "yusuf")
    ines.press("transcripts.save")
    ines.choose_file(path)
    ines.wait_for_text(f"Exported {path.name}")
    text = " ".join(text_of(path.read_bytes()).split())
    assert "Yusuf Demir" in text
    assert "75 % (C)" in text


@pytest.mark.slow
@pytest.mark.real_kdf
def test_a_year_ends_and_a_leaver_resits(updated: UpdatedSchool, tmp_path: Path) -> None:
    with updated.on_day(LAST_DAY_OF_YEAR):
        with updated.signed_in("ines") as ines:
            confirm_years(ines)
            name_class_teacher_and_keeper(ines, updated.golden.recovery_key)
        with updated.signed_in("omar") as omar:
            issue_grades(omar)
            open_course(omar, "Form 10", "report_cards")
            release_cards(omar)
        with updated.signed_in("tariq") as tariq:
            open_course(tariq, "12A", "report_cards")
            release_cards(tariq)
        with updated.signed_in("ines") as ines:
            end_year(ines)
            import_roster(ines, tmp_path / "roster.csv")
    with updated.on_day(DAY_IN_AUGUST):
        with updated.signed_in("ines") as ines:
            check_this_years_people(ines)
        with updated.signed_in("omar") as omar:
            check_new_course(omar)
            correct_grades(omar)
    with updated.on_day(DAY_YEARS_LATER), updated.signed_in("ines") as ines:
        print_leavers_transcript(ines, tmp_path / "transcript.pdf")

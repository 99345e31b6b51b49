"""A year's end, an August resit and a leaver's transcript.

Every change is made in a real window. Mia moves up, Yusuf leaves, and a newcomer has his name.
"""

import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from datetime import datetime, timedelta
from pathlib import Path
from types import SimpleNamespace

import pytest
from PySide6.QtCore import Qt
from PySide6.QtTest import QTest

from lms_desktop.assessment.grading_scheme import GradeItemRule, GradingScheme
from lms_desktop.client import formatting
from lms_desktop.client.attendance.register import school_today
from lms_desktop.client.audit import erasure
from lms_desktop.client.cohorts.cohorts import link_cohort, load_cohorts
from lms_desktop.client.courses.course import create_course, enrol, list_courses
from lms_desktop.client.courses.drafts import publish
from lms_desktop.client.courses.terms import new_term, save_terms
from lms_desktop.client.courses.years import load_years
from lms_desktop.client.gradebook.editing import release_manual_grades
from lms_desktop.client.gradebook.settings import parse_scale
from lms_desktop.client.people.people import NewPerson, add_person, list_accounts, set_active
from lms_desktop.client.rollover.course_setup import load_pending_copies
from lms_desktop.client.session import Role, Session
from lms_desktop.demo.school import DemoSchool, wait_for_voters
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.deadlines import DAY, from_local
from lms_desktop.school.report_cards.cards import ReportCard
from lms_desktop.school.report_cards.seals import format_code
from tests.e2e.lab import COURSE, Classroom, create_classroom
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.files.pdf_text import text_of
from tests.support.grades.gradebook import add_column, paste, release, set_scheme
from tests.support.grades.report_cards import add_tutor_group, issue_all, release_all
from tests.support.polling import eventually
from tests.upgrade.golden.opening import another_computer
from tests.views.actor import Actor
from tests.views.course_page import open_tab
from tests.views.runner import Runner

LAST_DAY_OF_YEAR = 90
DAY_IN_AUGUST = 230
DAY_YEARS_LATER = 1300
ROSTER = "Nom;Prénom;Classe\r\nDemir;Yusuf;10A\r\nBlanc;Léa;10A\r\nLarsen;Mia;11A\r\n"


@dataclass
class Story:
    school: DemoSchool
    run: Runner
    first_morning_ms: int
    first_card: ReportCard

    @contextmanager
    def on_day(self, day: int) -> Iterator[None]:
        """Run the school's computer this many days after the school was created."""
        with another_computer(self.school.folder, self.first_morning_ms + day * DAY) as node:
            self.school.nodes = (node,)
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


async def teach_the_year(room: Classroom) -> ReportCard:
    """Release the grades of two terms, and return Mia's card for the first. Yusuf has no class yet."""
    admin = room.admin
    omar = room.instructor
    mia, yusuf = (student.person.number for student in room.students)
    invitation = await add_person(admin, person=NewPerson("tariq", "Tariq Aziz", Role.INSTRUCTOR))
    await room.school.first_sign_in(room.school.nodes[0], invitation)
    today = await school_today(admin)
    first = new_term("This year", "Term 1", today - timedelta(30), today + timedelta(30))
    second = new_term("This year", "Term 2", today + timedelta(60), today + timedelta(LAST_DAY_OF_YEAR))
    await save_terms(admin, [first, second])

    oral = await add_column(room)
    scale = parse_scale("A 90\nB 80\nC 70\nD 60\nF 0")
    await set_scheme(room, GradingScheme(rules=(GradeItemRule(oral, term=second.id),), scale=scale))
    await paste(room, "16\t9.2\n12\t6.1")
    await release(room, room.assignment)
    await release_manual_grades(omar, course=room.course, item=oral)
    other = (await create_course(omar, Course("Next", "N", ""))).record_id
    await enrol(omar, course=other, students=(yusuf,))
    await publish(omar, course=other, content=Material("Posted", text="For every year"))

    group = await add_tutor_group(admin, omar, [mia], "10A")
    (cohort,) = await load_cohorts(admin)
    await link_cohort(admin, course=room.course, cohort=cohort.cohort)
    await issue_all(omar, room.course, first)
    (card,) = await release_all(omar, group, first)
    return card


async def erase_a_leaver(admin: Session) -> None:
    """The next roster import then asks whether the roster still lists her."""
    await add_person(admin, person=NewPerson("zofia", "Zofia Nowak"))
    (zofia,) = (row.person for row in await list_accounts(admin) if row.username == "zofia")
    await set_active(admin, person=zofia, active=False)
    content = await erasure.find_personal_content(admin, person=zofia)
    await erasure.erase_names(admin, person=zofia, entries=content.names, reason="Left")


@pytest.fixture
def story(run: Runner, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Story:
    # `another_computer` moves only `time.time`, and the screens must follow it.
    monkeypatch.setattr(formatting, "time", SimpleNamespace(time_ns=lambda: int(time.time() * 1e9)))
    with closing(DemoSchool(tmp_path, ("A",))) as school:
        room = run(create_classroom(school, students=2))
        first_card = run(teach_the_year(room))
        run(erase_a_leaver(room.admin))
        today = run(school_today(room.admin))
    morning = datetime(today.year, today.month, today.day, 8)
    return Story(school, run, from_local(morning, room.admin.zone), first_card)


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
    open_course(omar, COURSE.title, "gradebook")
    omar.press("gradebook.term_grades")
    assert [row[1] for row in read_table(omar, "term_grades.students")] == ["92% (A)", "61% (D)"]
    omar.press("term_grades.issue", settle=False)
    accept(omar, "issue_grades")
    omar.wait_for_text("Issued: 2 of 2")


def end_year(ines: Actor) -> None:
    ines.press("nav.school_settings")
    ines.press("settings.close_term")
    ines.wait_until(ines.find("close_term.ok").isEnabled)
    ines.press("close_term.ok", settle=False)
    ines.reauthenticate()
    ines.wait_until_closed("close_term")
    ines.wait_for_text("Term 1 (This year) is closed")
    ines.press("nav.people")
    ines.press("people.next_year")
    assert ["Next, Term 2: 1 term grade not issued"] in read_table(ines, "next_year.unfinished")
    ines.find("next_year.tabs").setCurrentIndex(2)
    ines.type("next_year.levels", "10, 11, 12")
    ines.press("next_year.start", settle=False)
    assert "cannot be opened again" in ines.visible_text(ines.dialog("start_year"))
    ines.press("start_year.ok", settle=False)
    ines.reauthenticate()
    ines.wait_until_closed("start_year")
    ines.wait_until(lambda: " is ready" in ines.visible_text(ines.page))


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
    assert courses["omar"] == f"Next, {COURSE.title}"
    ines.press("people.reset_many")
    ines.find("reset.group").setCurrentText(f"Course: {COURSE.title}")
    assert len(ines.dialog("reset").choices.selected_people()) == 2, "Mia took last year's course"


def check_new_course(omar: Actor) -> None:
    async def has_copied() -> bool:
        return not await load_pending_copies(omar.window.session)

    omar.run(eventually(has_copied))
    open_course(omar, "Next", "plan")
    omar.wait_for_text("Posted")
    open_course(omar, COURSE.title, "gradebook")
    omar.press("gradebook.term_grades")
    _old, new = omar.run(load_years(omar.window.session))
    assert read_choices(omar, "term_grades.term") == [f"Term 1 ({new.name})", f"Term 2 ({new.name})"]


def correct_grades(omar: Actor) -> None:
    open_course(omar, COURSE.title, "gradebook", archived=True)
    omar.press("gradebook.term_grades")
    for student, grade in (("Mia Larsen", "95"), ("Yusuf Demir", "75")):
        select_row(omar, "term_grades.students", student)
        omar.press("term_grades.correct")
        omar.type("correct_grade.grade", grade)
        omar.type("correct_grade.reason", "August resit")
        accept(omar, "correct_grade")
    open_course(omar, "10A", "report_cards", archived=True)
    assert read_choices(omar, "report_cards.term") == ["Term 1 (This year)", "Term 2 (This year)"]
    assert read_table(omar, "report_cards.students") == [["Mia Larsen", "Out of date", "95% (A)"]]
    release_cards(omar)


def show_transcript(ines: Actor, username: str) -> str:
    ines.press("nav.transcripts")
    select_row(ines, "transcripts.table", username)
    return ines.visible_text(ines.page)


def print_leavers_transcript(ines: Actor, first_card: ReportCard, path: Path) -> None:
    assert "No report cards yet" in show_transcript(ines, "yusuf.demir")
    mias = show_transcript(ines, "mia")
    assert "95% (A)" in mias
    assert format_code(first_card.code) in mias, "the first term's card is still the current one"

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
    assert "75% (C)" in text


@pytest.mark.slow
def test_a_year_ends_and_a_leaver_resits(story: Story, tmp_path: Path) -> None:
    with story.on_day(LAST_DAY_OF_YEAR):
        with story.signed_in("ines") as ines:
            name_class_teacher_and_keeper(ines, read_recovery_key(tmp_path / "recovery-kit.pdf"))
        with story.signed_in("omar") as omar:
            issue_grades(omar)
            open_course(omar, "10A", "report_cards")
            release_cards(omar)
        with story.signed_in("tariq") as tariq:
            open_course(tariq, "12A", "report_cards")
            release_cards(tariq)
        with story.signed_in("ines") as ines:
            end_year(ines)
            import_roster(ines, tmp_path / "roster.csv")
    with story.on_day(DAY_IN_AUGUST):
        with story.signed_in("ines") as ines:
            check_this_years_people(ines)
        with story.signed_in("omar") as omar:
            check_new_course(omar)
            correct_grades(omar)
    with story.on_day(DAY_YEARS_LATER), story.signed_in("ines") as ines:
        print_leavers_transcript(ines, story.first_card, tmp_path / "transcript.pdf")

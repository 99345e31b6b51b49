"""The tutor for those who teach: switched off for a time, with a reason; what students ask; the GPU host."""

from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest
from PySide6.QtCore import QDateTime, QTimeZone

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.machines import machines as machines_api
from lms_desktop.client.questions import conversations as conversations_api
from lms_desktop.client.questions.exchanges import Verdict
from lms_desktop.protocol.local import MachineSeen, TutorState
from lms_desktop.protocol.trials import read_questions
from lms_desktop.school.tutor import TutorMode
from lms_desktop.views.machines.machines import tutoring
from lms_desktop.views.screen.page import Place
from lms_desktop.views.widgets.formats import local
from tests.views import talks
from tests.views.actor import Actor
from tests.views.gate import faults

HOUR_MS = 3_600_000
READ_S = 180.0  # the tutor reads the courses, on a busy machine


@pytest.fixture
def omar(seat) -> Actor:
    return seat("C").sign_in("omar")


def course(actor: Actor) -> int:
    cards = actor.run(courses_api.courses(actor.window.session))
    return next(card.course for card in cards if card.content.title == "Marine Biology")


def to_tutor(actor: Actor) -> int:
    number = course(actor)
    actor.window.shell.go(Place("course", number, "Marine Biology"))
    actor.settle()
    actor.press("course.tutor")
    assert actor.page.objectName() == "page.tutor"
    return number


def clock(ms: int, zone: str) -> QDateTime:
    moment = local(ms, zone).replace(tzinfo=UTC)
    return QDateTime.fromMSecsSinceEpoch(
        int(moment.timestamp() * 1000), QTimeZone(QTimeZone.Initialization.UTC)
    )


def test_the_tutor_is_switched_off_for_a_time_and_students_read_why(omar: Actor, seat) -> None:
    number = to_tutor(omar)
    omar.page.tabs.setCurrentIndex(1)
    table = omar.page.settings
    assert table.rows.rows[0].assignment == 0
    assignment = table.rows.rows[1]
    assert table.rows.index(1, 1).data() == "As the course"
    table.select(assignment.assignment)
    assert faults(omar.window) == []
    omar.press("tutor.change", settle=False)
    dialog = omar.dialog("tutor_setting")
    dialog.modes[TutorMode.OFF].setChecked(True)
    zone, now = omar.window.session.zone, int(datetime.now(UTC).timestamp() * 1000)
    dialog.ends.setChecked(True)
    dialog.end.setDateTime(clock(now - HOUR_MS, zone))
    omar.press("tutor_setting.ok", settle=False)
    omar.waits(dialog.problem.isVisible)
    assert "passed" in dialog.problem.text()
    dialog.end.setDateTime(clock(now + HOUR_MS, zone))
    dialog.reason.setText("The test is today.")
    omar.press("tutor_setting.ok", settle=False)
    omar.closed("tutor_setting")
    changed = next(row for row in table.rows.rows if row.assignment == assignment.assignment)
    assert changed.mode is TutorMode.OFF
    assert changed.ends is not None
    assert abs(changed.ends - now - HOUR_MS) <= 60_000

    mia: Actor = seat("B").sign_in("mia")
    mia.window.shell.go(Place("ask", number, "Marine Biology", assignment.assignment))
    mia.settle()
    mia.reads("The test is today.")
    assert "switched off" in mia.page._notice.text()
    mia.page.composer.setPlainText("May I ask?")
    assert not mia.page._ask.isEnabled()
    mia.window.shell.go(Place("ask", number, "Marine Biology"))
    mia.settle()
    assert not mia.page._notice.isVisible()


def test_what_students_ask_is_filtered_and_read_with_its_pages(omar: Actor) -> None:
    to_tutor(omar)
    asked = omar.still().asked
    asked.show_cards(
        "Marine Biology",
        (
            talks.conversation_card(1),
            talks.conversation_card(2, declined=2, author=7, name=talks.LONG_NAME, first=talks.LONG),
            talks.conversation_card(3, assignment=None),
        ),
    )
    omar.page.tasks.cancel()
    assert [card.declined for card in asked.table.rows.rows] == [2, 0, 0]
    omar.reads("9 questions of 2 students, 2 declined")
    asked.declined.setChecked(True)
    assert [card.begun.author for card in asked.table.rows.rows] == [7]
    asked.declined.setChecked(False)
    asked.assignment.setCurrentIndex(asked.assignment.findText("The course"))
    assert [card.begun.conversation[0] for card in asked.table.rows.rows] == [3]
    omar.page.tasks.cancel()
    asked.show_conversation(talks.conversation(talks.exchange(), talks.exchange("Who?", **talks.DECLINED)))
    omar.find("tutor.exchange.2.nearest")
    assert faults(omar.window) == []
    assert not [button for button in asked.findChildren(type(asked._save)) if "again" in button.objectName()]


def test_those_who_teach_read_what_the_tutor_could_not(omar: Actor) -> None:
    to_tutor(omar)
    omar.still().show_tutor(tutor("ready", "Worksheet 4: The tutor reads clear print in scans and photos."))
    omar.reads("Worksheet 4: The tutor reads clear print")
    assert faults(omar.window) == []


@pytest.mark.usefixtures("tutor_host")
def test_a_list_of_questions_is_tried_and_what_came_of_it_is_saved(omar: Actor, tmp_path: Path) -> None:
    number = to_tutor(omar)
    before = omar.run(conversations_api.course_exchanges(omar.window.session, course=number))
    omar.run.until(lambda: omar.page._where.text() == "Tutor on A", timeout_s=READ_S)
    omar.press("tutor.try_many", settle=False)
    dialog = omar.dialog("trying")
    omar.press("trying.ok", settle=False)
    omar.waits(lambda: "no question" in dialog.problem.text())
    asked = tmp_path / "asked.csv"
    asked.write_text(
        "question;previous\nWhy do corals bleach?\nand why?;Why do corals bleach?\nWho won the cup?\n",
        "utf-8",
    )
    dialog.open_questions(asked)
    omar.waits(lambda: "cup" in dialog.questions.toPlainText())
    omar.press("trying.ok", settle=False)
    omar.waits(lambda: len(dialog.table.rows.rows) == 3 and dialog.main.isEnabled())
    rows = dialog.table.rows.rows
    assert [question.previous for question, _exchange in rows] == ["", "Why do corals bleach?", ""]
    assert rows[0][1].verdict is Verdict.ANSWERED
    assert rows[2][1].verdict is Verdict.DECLINED
    assert rows[0][1].sources[0].quote in dialog.said.toPlainText()
    assert faults(dialog) == []
    saved = tmp_path / "tried.csv"
    dialog.save_to(saved)
    omar.waits(saved.exists)
    assert [each.question for each in read_questions(saved)] == [question.question for question, _ in rows]
    omar.press("trying.cancel", settle=False)
    omar.closed("trying")
    assert omar.run(conversations_api.course_exchanges(omar.window.session, course=number)) == before


def test_a_machine_is_tagged_and_untagged_as_gpu_host(seat) -> None:
    ines: Actor = seat("A").sign_in("ines")
    ines.window.shell.go(Place("machines"))
    ines.settle()
    table = ines.page.table
    number = next(row.machine for row in table.rows.rows if row.name == "A")
    for tagged in (True, False):
        table.select(number)
        ines.press("machines.gpu", settle=False)
        dialog = ines.dialog("machines.gpu_ask")
        assert faults(dialog) == []
        assert ("runs the tutor" in ines.texts(dialog)) is tagged
        ines.press("machines.gpu_ask.ok", settle=False)
        ines.waits(
            lambda tagged=tagged: (
                next(row for row in table.rows.rows if row.machine == number).gpu_host is tagged
            )
        )
    page = ines.run(machines_api.machines_page(ines.window.session))
    assert not any(machine.gpu_host for machine in page.machines)
    ines.still().show_machines(replace(page, machines=(machine(),), tutors=(tutor("ready", "No model."),)))
    assert "B: No model." in ines.texts(ines.page)


def machine(*, online: bool = True, gpu_host: bool = True) -> MachineSeen:
    place = ("10.0.0.2", 7, 8)
    return MachineSeen(
        2, "B", online, None, "voter", 9, 0, "1", *place, True, 0, 0, False, gpu_host, False, 1
    )


def tutor(state: str, words: str = "") -> TutorState:
    return TutorState("host", "B", state=state, words=words, number=2)


@pytest.mark.parametrize(
    ("of", "answers", "shown"),
    [
        (machine(gpu_host=False), None, ("", "")),
        (machine(), None, ("GPU host", "accent")),
        (machine(online=False), tutor("ready"), ("GPU host, off", "warning")),
        (machine(), tutor("ready"), ("Runs the tutor", "success")),
        (machine(), tutor("ready", "No model."), ("Runs the tutor", "warning")),
        (machine(), tutor("down"), ("Tutor is down", "danger")),
    ],
)
def test_what_a_gpu_host_does_is_told(
    of: MachineSeen, answers: TutorState | None, shown: tuple[str, str]
) -> None:
    assert tutoring(of, answers) == shown

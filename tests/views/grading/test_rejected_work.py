"""Students and staff are told of rejected work, and staff decide on it."""

from contextlib import suppress
from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.client.courses import course
from lms_desktop.client.courses.extensions import close_assignment
from lms_desktop.client.errors import CommandRejectedError
from lms_desktop.client.formatting import now_ms
from lms_desktop.client.overview.inbox import InboxItem, InboxKind
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.deadlines import DAY
from lms_desktop.views.grading.held_work import describe_held
from lms_desktop.views.screen.page import Route
from tests.e2e.lab import submit_file
from tests.support.quizzes.exams import open_exam, write_essay
from tests.support.quizzes.quiz_items import sample_quiz
from tests.views.actor import Actor


def open_inbox_item(actor: Actor, kind: InboxKind) -> None:
    def find() -> InboxItem | None:
        return next((item for item in actor.window.shell.inbox if item.kind is kind), None)

    actor.wait_until(find)
    actor.window.shell._open_item(find())


def has_inbox_item(actor: Actor, kind: InboxKind) -> bool:
    return any(item.kind is kind for item in actor.window.shell.inbox)


@pytest.fixture
def rejected(open_app, tmp_path: Path) -> tuple[Actor, Actor]:
    """Mia has submitted to an assignment that was closed meanwhile, and Omar has opened her work."""
    omar = open_app("A").sign_in("omar")
    mia = open_app("A").sign_in("mia")
    staff = omar.window.session
    home = omar.run(course.list_courses(staff))[0].course
    content = Assignment("Lenses", "", None, now_ms() + DAY, staff.zone, 1_000)
    assignment = omar.run(course.add_assignment(staff, course=home, content=content)).record_id
    omar.run(close_assignment(staff, assignment=assignment))
    work = tmp_path / "lenses.txt"
    work.write_text("Light bends.")
    with suppress(CommandRejectedError):
        mia.run(submit_file(mia.window.session, assignment, work))
    mia.window.shell.navigate(Route("assignment", assignment))
    mia.wait_for_text("The assignment had closed. Your work is kept")
    assert "submit again" not in mia.visible_text().lower()
    open_inbox_item(omar, InboxKind.REJECTED_WORK)
    omar.wait_for_text("Version 1 was rejected")
    omar.wait_for_text("No accepted submission")
    omar.press("grading.view_held")
    omar.wait_until(lambda: omar.page.file.path == ("lenses.txt",))
    return omar, mia


def test_staff_accept_rejected_work(rejected: tuple[Actor, Actor]) -> None:
    omar, mia = rejected
    (version,) = omar.page.list.selected_row().versions
    assert "old passphrase" not in omar.visible_text()
    assert "old passphrase" in describe_held(replace(version, is_key_replaced=True), "UTC")
    omar.press("grading.accept_held")
    omar.wait_for_text("Rejected at first, then accepted by staff")
    mia.wait_for_text("It has no receipt")
    mia.wait_until(lambda: "submission rejected" not in mia.visible_text())
    assert "The assignment had closed." not in mia.visible_text()
    omar.wait_until(lambda: not has_inbox_item(omar, InboxKind.REJECTED_WORK))
    mia.wait_until(lambda: not has_inbox_item(mia, InboxKind.REJECTED))


def test_staff_dismiss_rejected_work_and_the_student_clears_the_notice(rejected: tuple[Actor, Actor]) -> None:
    omar, mia = rejected
    omar.press("grading.dismiss_held")
    omar.press("dismiss_work.ok")
    omar.wait_until(lambda: not has_inbox_item(omar, InboxKind.REJECTED_WORK))
    omar.wait_until(lambda: "Version 1 was rejected" not in omar.visible_text())
    mia.wait_for_text("has decided not to accept it")
    mia.wait_until(lambda: any("did not accept" in item.title for item in mia.window.shell.inbox))
    open_inbox_item(mia, InboxKind.REJECTED)
    mia.wait_until(mia.find("unsent_work.discard").isEnabled)
    mia.press("unsent_work.discard")
    mia.press("discard_changes.ok")
    mia.wait_until(lambda: not has_inbox_item(mia, InboxKind.REJECTED))


def test_staff_read_a_rejected_exam_before_they_accept_it(open_app) -> None:
    omar = open_app("A").sign_in("omar")
    staff = omar.window.session
    home = omar.run(course.list_courses(staff))[0].course
    student = open_app("A").sign_in("mia").window.session

    async def hand_in_after_leaving() -> None:
        quiz = await open_exam(staff, home, key=sample_quiz("essay", settings=QuizSettings()))
        attempt = await start_attempt(student, quiz.assignment)
        write_essay(attempt, "Light bends.")
        await course.unenrol(staff, course=home, student=student.person.number)
        with suppress(CommandRejectedError):
            await student.wait_for_outcome(await attempt.submit(), "")

    omar.run(hand_in_after_leaving())
    open_inbox_item(omar, InboxKind.REJECTED_WORK)
    omar.wait_for_text("The enrolment in the course had ended.")
    omar.press("grading.view_held")
    omar.wait_for_text("This version does not count.")
    omar.press("grading.accept_held")
    omar.wait_for_text("Work accepted")

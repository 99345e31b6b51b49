"""Opening and closing dates on a real node: extensions, copies, posting and import."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan
from lms_desktop.assessment.types.true_false import TrueFalse
from lms_desktop.client.courses import copy, drafts
from lms_desktop.client.courses.course import add_assignment, create_course, get_assignment
from lms_desktop.client.courses.dates import shift_by_days
from lms_desktop.client.courses.extensions import grant_extension
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.errors import CommandRejectedError, InvalidInputError
from lms_desktop.client.import_export.importer import CourseImport, ImportOptions
from lms_desktop.client.import_export.reading import read_course
from lms_desktop.client.plan.bulk_publishing import post_items
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.deadlines import DAY, MINUTE, NO_DUE_DATE
from lms_desktop.school.quizzes.bank import QuizDraft
from tests.e2e.lab import COURSE, Classroom, submit_file
from tests.support.async_tests import async_test
from tests.support.files.course_exports import DUE_S, MoodleBackup, pack

Dates = tuple[int | None, int, int | None]


async def publish_both(room: Classroom, opens: int, due: int, closes: int) -> tuple[int, int]:
    """Return the IDs of an assignment and a quiz with these dates."""
    staff = room.instructor
    content = Assignment("Report", "", None, due, staff.zone, 1_000, opens=opens, closes=closes)
    report = await add_assignment(staff, course=room.course, content=content)
    bank = ItemBank(staff, room.course)
    (question,), _sent = await bank.add([QuizItem("Is it?", TrueFalse())])
    draft = QuizDraft("Quiz", "", due, QuizPlan((FixedQuestion(question),)), opens=opens, closes=closes)
    return report.record_id, await publish_quiz_draft(bank, 7, draft)


async def dates_in(session: Session, course: int) -> dict[str, Dates]:
    items = (await load_plan(session, course)).items
    return {item.title: (item.summary.opens, item.due, item.summary.closes) for item in items}


async def this_minute(session: Session) -> int:
    return await session.now_ms() // MINUTE * MINUTE


@pytest.mark.parametrize("has_due_date", [True, False])
@async_test
async def test_extension_lets_one_student_work_after_closing(
    classroom: Classroom, tmp_path: Path, has_due_date: bool
) -> None:
    mia, yusuf = classroom.students
    now = await mia.now_ms()
    due = now - 2 * DAY if has_due_date else NO_DUE_DATE
    report, quiz = await publish_both(classroom, now - 3 * DAY, due, now - DAY)
    for item in (report, quiz):
        await grant_extension(
            classroom.instructor,
            assignment=item,
            students=[mia.person.number],
            due_ms=now + DAY,
            reason="",
        )
    work = tmp_path / "work.txt"
    work.write_text("Done")
    await submit_file(mia, report, work)
    details = await load_assignment_details(mia, assignment=report)
    assert details.current_version is not None
    assert not details.current_version.is_late
    assert "You have an extension" in details.deadline.extension_text()
    assert (await start_attempt(mia, quiz)).prompts
    with pytest.raises(CommandRejectedError, match="closed"):
        await submit_file(yusuf, report, work)
    with pytest.raises(CommandRejectedError, match="closed"):
        await start_attempt(yusuf, quiz)


@pytest.mark.parametrize("has_due_date", [True, False])
@async_test
async def test_copies_and_posts_shift_every_date(classroom: Classroom, has_due_date: bool) -> None:
    staff = classroom.instructor
    now = await this_minute(staff)
    dates = now + DAY, now + 2 * DAY if has_due_date else NO_DUE_DATE, now + 3 * DAY
    await publish_both(classroom, *dates)
    preview = await copy.preview_copy(staff, course=classroom.course, days=7, setup_ms=None)
    copied, _result = await copy.copy_course(staff, plan=preview, content=COURSE)
    posted = (await create_course(staff, COURSE)).record_id
    plan = await load_plan(staff, classroom.course)
    assert not (await post_items(staff, plan, plan.items, posted, 7, lambda *_progress: None)).failed
    expected = tuple(shift_by_days(date, 7, staff.zone)[0] for date in dates)
    for course in (copied, posted):
        shifted = await dates_in(staff, course)
        assert shifted["Report"] == shifted["Quiz"] == expected


@async_test
async def test_draft_with_dates_out_of_order_cannot_be_scheduled(classroom: Classroom) -> None:
    staff = classroom.instructor
    content = (await get_assignment(staff, classroom.assignment)).content
    content = replace(content, closes=content.due - DAY)
    with pytest.raises(InvalidInputError, match="closing date is before the due date"):
        await drafts.save_draft(staff, course=classroom.course, content=content, publish_at=content.due)


@async_test
async def test_import_shifts_every_date_or_reports_it(classroom: Classroom, tmp_path: Path) -> None:
    backup = MoodleBackup()
    backup.section("Week 1")
    backup.add("assign", "Report", allowsubmissionsfromdate=DUE_S - 60, duedate=DUE_S, cutoffdate=DUE_S + 60)

    staff = classroom.instructor
    (tmp_path / "unpacked").mkdir()
    export = await read_course(pack(tmp_path / "course.mbz", backup.finish()), tmp_path / "unpacked")
    await CourseImport(staff, classroom.course, export).run(ImportOptions(400, as_drafts=False))
    due = shift_by_days(DUE_S * 1000, 400, staff.zone)[0]
    expected = (due - MINUTE, due, due + MINUTE)
    assert (await dates_in(staff, classroom.course))["Report"] == expected

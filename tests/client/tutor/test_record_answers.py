"""Answers from the school's records are current, private to the student and hidden from the tutor."""

import time
from pathlib import Path

import pytest

from lms_desktop.assessment.grading_scheme import GradingScheme, LatePolicy
from lms_desktop.client.courses import course, extensions
from lms_desktop.client.courses.scheme import store_scheme
from lms_desktop.client.discussions.topics import write_post
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.receipts import load_receipt
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.client.tutor import conversations, tutor
from lms_desktop.client.tutor.record_answers import (
    MAX_LISTED_ASSIGNMENTS,
    LinkTarget,
    RecordAnswer,
    answer_from_records,
)
from lms_desktop.protocol import tutor as tutor_protocol
from lms_desktop.protocol.tutor import RECORD_LOOKUP_REASONS, RelevanceReason
from lms_desktop.school.courses.assignments import Assignment, RequiredFile
from lms_desktop.trust.tutor_messages import AnswerStatus
from tests.client.tutor.scripted_session import collect_updates, scripted_session
from tests.e2e.lab import DAY_MS, HOUR_MS, Classroom, new_assignment, submit_file
from tests.support.async_tests import async_test
from tests.support.courses.discussions import add_topic

FEEDBACK = "Say in part B why the loop ends."


@pytest.fixture
def source_file(tmp_path: Path) -> Path:
    """A file to submit."""
    path = tmp_path / "main.py"
    path.write_text("print(1)\n")
    return path


async def answer(session: Session, room: Classroom, reason: str, assignment: int | None) -> RecordAnswer:
    return await answer_from_records(
        session, course=room.course, assignment=assignment, reason=RelevanceReason(reason)
    )


async def answer_text(session: Session, room: Classroom, reason: str, assignment: int | None) -> str:
    return "\n".join((await answer(session, room, reason, assignment)).lines)


async def grade(room: Classroom, assignment: int, *, release: bool) -> None:
    """Give the first student 15 of 20 points, with feedback."""
    result = await load_grading_list(room.instructor, assignment=assignment)
    row = next(row for row in result.rows if row.student == room.students[0].person.number)
    await save_grade_draft(room.instructor, assignment=assignment, row=row, points=1500, feedback=FEEDBACK)
    if release:
        preview = await preview_release(room.instructor, assignment=assignment)
        await release_grades(room.instructor, preview=preview)


@async_test
async def test_answers_about_a_discussion_mention_posts(classroom: Classroom) -> None:
    mia = classroom.students[0]
    topic = await add_topic(classroom)
    assert await answer_text(mia, classroom, "arrived", topic) == "You have not posted yet."
    await write_post(mia, assignment=topic, text="Yes")
    assert (await answer_text(mia, classroom, "arrived", topic)).startswith("You first posted on ")


@async_test
async def test_answers_follow_an_assignment_from_publication_to_grade(
    classroom: Classroom, source_file: Path
) -> None:
    mia, assignment = classroom.students[0], await new_assignment(classroom, due_in_ms=2 * DAY_MS)
    assert (await answer_text(mia, classroom, "due", assignment)).startswith("It is due on ")
    assert (await answer_text(mia, classroom, "due", assignment)).endswith(", in 2 days.")
    assert "can be submitted after" in await answer_text(mia, classroom, "late", assignment)
    assert "Points possible: 20." in await answer_text(mia, classroom, "points", assignment)
    for reason in ("missing", "arrived", "grade", "feedback"):
        assert "You have not submitted it yet." in await answer_text(mia, classroom, reason, assignment), (
            reason
        )

    await submit_file(mia, assignment, source_file)
    assert (
        await answer_text(mia, classroom, "missing", assignment)
        == "You have submitted it and nothing is missing."
    )
    (version,) = (await load_assignment_details(mia, assignment=assignment)).versions
    code = (await load_receipt(mia, version=version)).short_code
    arrived = await answer_text(mia, classroom, "arrived", assignment)
    assert "Your submission was received on " in arrived
    assert code in arrived
    await grade(classroom, assignment, release=False)
    for reason in ("grade", "feedback"):
        assert await answer_text(mia, classroom, reason, assignment) == "It has not been graded yet.", (
            "draft grades are hidden"
        )

    await grade(classroom, assignment, release=True)
    result = await answer(mia, classroom, "grade", assignment)
    assert result.lines == ("You got 15 of 20 points.",)
    assert (result.target, result.number) == (LinkTarget.GRADE, assignment)
    result = await answer(mia, classroom, "feedback", assignment)
    assert FEEDBACK in result.lines[0]
    assert result.target is LinkTarget.FEEDBACK
    assert "20" not in await answer_text(classroom.students[1], classroom, "grade", assignment), (
        "students see only their own grade"
    )


@async_test
async def test_extension_changes_only_that_students_due_date(classroom: Classroom) -> None:
    (mia, other), assignment = classroom.students, await new_assignment(classroom, due_in_ms=-2 * HOUR_MS)
    due_ms = int(time.time() * 1000) + 3 * DAY_MS
    await extensions.grant_extension(
        classroom.instructor,
        assignment=assignment,
        students=[mia.person.number],
        due_ms=due_ms,
        reason="Ill.",
    )
    text = await answer_text(mia, classroom, "due", assignment)
    assert ", in 3 days." in text
    assert "You have an extension." in text
    assert "2 hours ago." in await answer_text(other, classroom, "due", assignment)
    assert "can still be submitted, but will be marked late" in await answer_text(
        other, classroom, "late", assignment
    )
    await store_scheme(classroom.instructor, classroom.course, GradingScheme(late=LatePolicy(1000)), None)
    assert "Late work loses points" in await answer_text(other, classroom, "late", assignment)
    await extensions.close_assignment(classroom.instructor, assignment=assignment)
    assert "Late work is not accepted." in await answer_text(mia, classroom, "late", assignment)
    assert "This assignment is closed" in await answer_text(other, classroom, "late", assignment)


@async_test
async def test_required_and_missing_files_are_named(classroom: Classroom, source_file: Path) -> None:
    mia, staff = classroom.students[0], classroom.instructor
    required = (RequiredFile(("*.py",)), RequiredFile(("*.pdf",), 2))
    due_ms = int(time.time() * 1000) + DAY_MS
    content = Assignment("Two kinds", "", None, due_ms, staff.zone, 0, required, required_files_only=True)
    assignment = (await course.add_assignment(staff, course=classroom.course, content=content)).record_id
    expected = "Submit only these files: Python file (.py), 2 × PDF."
    for person, reason in ((mia, "hand_in"), (mia, "missing"), (staff, "hand_in"), (staff, "missing")):
        assert expected in await answer_text(person, classroom, reason, assignment)
    await submit_file(mia, assignment, source_file)
    assert (await answer_text(mia, classroom, "missing", assignment)).endswith(
        "these files are missing: 2 × PDF."
    )


@async_test
async def test_course_wide_answer_lists_next_due_first(classroom: Classroom, source_file: Path) -> None:
    mia = classroom.students[0]
    late = await new_assignment(classroom, due_in_ms=-HOUR_MS)
    numbers = [
        await new_assignment(classroom, due_in_ms=(9 - day) * HOUR_MS)
        for day in range(MAX_LISTED_ASSIGNMENTS)
    ]
    titles = [
        (await load_assignment_details(mia, assignment=number)).row.content.title for number in numbers[::-1]
    ]
    for person in (mia, classroom.instructor):
        result = await answer(person, classroom, "due", None)
        assert [line.partition(": ")[0] for line in result.lines] == [f"“{title}”" for title in titles]
        assert (result.target, result.number) == (LinkTarget.COURSE, classroom.course)
    await submit_file(mia, late, source_file)
    result = await answer(mia, classroom, "arrived", None)
    assert (await load_assignment_details(mia, assignment=late)).row.content.title in result.lines[0]
    assert result.target is LinkTarget.SUBMISSIONS


@async_test
async def test_staff_get_general_answers(classroom: Classroom, source_file: Path) -> None:
    assignment = await new_assignment(classroom)
    await submit_file(classroom.students[0], assignment, source_file)
    await grade(classroom, assignment, release=True)
    for reason in RECORD_LOOKUP_REASONS:
        result = await answer(classroom.instructor, classroom, reason, assignment)
        assert result.target is LinkTarget.GRADING
        assert "You" not in " ".join(result.lines)


@async_test
async def test_answer_is_recomputed_and_hidden_from_tutor_and_staff(
    classroom: Classroom, source_file: Path
) -> None:
    async with scripted_session(classroom) as (mia, link):
        assignment, conversation_id = await new_assignment(classroom), tutor.new_conversation_id()
        await submit_file(mia, assignment, source_file)
        relevance = tutor_protocol.RelevanceChecked(
            AnswerStatus.ANSWERED, 0, 380, RelevanceReason.GRADE, None
        )
        link.script = lambda ask: (
            relevance,
            tutor_protocol.AnswerSigned(link.sign_answer(ask, reason=RelevanceReason.GRADE)),
        )

        def ask(text: str) -> tutor.TutorRequest:
            return tutor.ask(
                mia,
                course=classroom.course,
                assignment=assignment,
                conversation=conversation_id,
                text=text,
            )

        (last,) = await collect_updates(ask("did i get a good mark"))
        assert isinstance(last, tutor.TutorAnswered)
        assert last.exchange.records is not None
        assert last.exchange.records.lines == ("It has not been graded yet.",)

        await grade(classroom, assignment, release=True)
        (student_view,) = (await conversations.load_conversation(mia, conversation=conversation_id)).exchanges
        assert student_view.records is not None
        assert student_view.records.lines == ("You got 15 of 20 points.",)
        (staff_view,) = (
            await conversations.load_conversation(classroom.instructor, conversation=conversation_id)
        ).exchanges
        assert staff_view.records is None
        assert (staff_view.text, staff_view.reason) == (
            "",
            "The student was shown their grade from the school's records.",
        )
        await collect_updates(ask("and why"))
        assert link.questions[-1].history == ()

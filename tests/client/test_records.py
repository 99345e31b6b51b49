"""What the school's records answer: as things are now, to who asked alone, and never by way of the tutor."""

import asyncio
import time
from pathlib import Path

import pytest

from lms_desktop.client.courses import course, extensions
from lms_desktop.client.grading import grading
from lms_desktop.client.questions import conversations, tutor
from lms_desktop.client.questions.records import AT_MOST, FromRecords, Opens, from_records
from lms_desktop.client.session import Session
from lms_desktop.client.work.assignment import assignment_page
from lms_desktop.client.work.receipts import receipt
from lms_desktop.protocol import tutor as tutor_protocol
from lms_desktop.protocol.tutor import RECORDS, RelevanceReason
from lms_desktop.school.assignments import AskedFile, Assignment
from lms_desktop.trust.asks import Verdict
from tests.client.test_asking import play, seated
from tests.e2e.lab import DAY_MS, HOUR_MS, Classroom, hand_in, new_assignment

FEEDBACK = "Say in part B why the loop ends."


@pytest.fixture
def work(tmp_path: Path) -> Path:
    """Something to hand in."""
    path = tmp_path / "main.py"
    path.write_text("print(1)\n")
    return path


async def answer(session: Session, room: Classroom, reason: str, assignment: int | None) -> FromRecords:
    return await from_records(
        session, course=room.course, assignment=assignment, reason=RelevanceReason(reason)
    )


async def lines(session: Session, room: Classroom, reason: str, assignment: int | None) -> str:
    return "\n".join((await answer(session, room, reason, assignment)).lines)


async def grade(room: Classroom, assignment: int, *, release: bool) -> None:
    """Write 15 of 20 points for the first student, with feedback."""
    found = await grading.grading_room(room.instructor, assignment=assignment)
    row = next(row for row in found.rows if row.student == room.students[0].person.number)
    await grading.save_draft(room.instructor, assignment=assignment, row=row, points=1500, feedback=FEEDBACK)
    if release:
        preview = await grading.release_preview(room.instructor, assignment=assignment)
        await grading.release(room.instructor, preview=preview)


def test_a_student_is_told_how_it_stands_from_the_first_day_to_the_grade(room: Classroom, work: Path) -> None:
    async def run() -> None:
        mia, one = room.students[0], await new_assignment(room, due_in_ms=2 * DAY_MS)
        assert (await lines(mia, room, "due", one)).startswith("It is due on ")
        assert (await lines(mia, room, "due", one)).endswith(", in 2 days.")
        assert "can also be handed in after" in await lines(mia, room, "late", one)
        assert "whole assignment: 20." in await lines(mia, room, "points", one)
        for reason in ("missing", "arrived", "grade", "feedback"):
            assert "You have not handed it in yet." in await lines(mia, room, reason, one), reason

        await hand_in(mia, one, work)
        assert await lines(mia, room, "missing", one) == "Nothing is missing: you have handed it in."
        (version,) = (await assignment_page(mia, assignment=one)).versions
        code = (await receipt(mia, version=version)).short_code
        arrived = await lines(mia, room, "arrived", one)
        assert "Your work arrived on " in arrived
        assert code in arrived
        await grade(room, one, release=False)
        for reason in ("grade", "feedback"):
            assert await lines(mia, room, reason, one) == "It is not graded yet.", "a draft is no grade"

        await grade(room, one, release=True)
        found = await answer(mia, room, "grade", one)
        assert found.lines == ("You got 15 of 20 points.",)
        assert (found.opens, found.number) == (Opens.GRADE, one)
        found = await answer(mia, room, "feedback", one)
        assert FEEDBACK in found.lines[0]
        assert found.opens is Opens.FEEDBACK
        assert "20" not in await lines(room.students[1], room, "grade", one), "others are told of their own"

    asyncio.run(run())


def test_an_extension_is_the_due_time_of_who_has_it(room: Classroom) -> None:
    async def run() -> None:
        (mia, other), one = room.students, await new_assignment(room, due_in_ms=-2 * HOUR_MS)
        due_ms = int(time.time() * 1000) + 3 * DAY_MS
        await extensions.extend(
            room.instructor, assignment=one, students=[mia.person.number], due_ms=due_ms, reason="Ill."
        )
        mine = await lines(mia, room, "due", one)
        assert ", in 3 days." in mine
        assert "You have an extension." in mine
        assert "2 hours ago." in await lines(other, room, "due", one)
        assert "can still be handed in, and is then marked late" in await lines(other, room, "late", one)
        await extensions.close_assignment(room.instructor, assignment=one)
        assert "After that it takes nothing more." in await lines(mia, room, "late", one)
        assert "closed: it takes nothing more" in await lines(other, room, "late", one)

    asyncio.run(run())


def test_the_files_asked_for_are_named_and_those_that_lack(room: Classroom, work: Path) -> None:
    async def run() -> None:
        mia, staff = room.students[0], room.instructor
        asked = (AskedFile(("*.py",)), AskedFile(("*.pdf",), 2))
        due_ms = int(time.time() * 1000) + DAY_MS
        content = Assignment("Two kinds", "", None, due_ms, staff.zone, 0, asked, only=True)
        one = (await course.add_assignment(staff, course=room.course, content=content)).made
        wanted = "Hand in these files and no others: Python file (.py), 2 × PDF."
        for person, reason in ((mia, "hand_in"), (mia, "missing"), (staff, "hand_in"), (staff, "missing")):
            assert wanted in await lines(person, room, reason, one)
        await hand_in(mia, one, work)
        assert (await lines(mia, room, "missing", one)).endswith("these files are missing: 2 × PDF.")

    asyncio.run(run())


def test_a_question_on_the_course_tells_of_what_it_can_mean_the_next_due_first(
    room: Classroom, work: Path
) -> None:
    async def run() -> None:
        mia = room.students[0]
        late = await new_assignment(room, due_in_ms=-HOUR_MS)
        numbers = [await new_assignment(room, due_in_ms=(9 - day) * HOUR_MS) for day in range(AT_MOST)]
        titles = [
            (await assignment_page(mia, assignment=number)).row.content.title for number in numbers[::-1]
        ]
        for person in (mia, room.instructor):
            found = await answer(person, room, "due", None)
            assert [line.partition(": ")[0] for line in found.lines] == [f"“{title}”" for title in titles]
            assert (found.opens, found.number) == (Opens.COURSE, room.course)
        await hand_in(mia, late, work)
        found = await answer(mia, room, "arrived", None)
        assert (await assignment_page(mia, assignment=late)).row.content.title in found.lines[0]
        assert found.opens is Opens.WORK

    asyncio.run(run())


def test_staff_are_told_what_holds_for_everybody(room: Classroom, work: Path) -> None:
    async def run() -> None:
        one = await new_assignment(room)
        await hand_in(room.students[0], one, work)
        await grade(room, one, release=True)
        for reason in RECORDS:
            found = await answer(room.instructor, room, reason, one)
            assert found.opens is Opens.GRADING
            assert "You" not in " ".join(found.lines)

    asyncio.run(run())


def test_the_answer_is_that_of_now_and_neither_kept_nor_told_to_the_tutor_or_the_staff(
    room: Classroom, work: Path
) -> None:
    async def run() -> None:
        async with seated(room) as (mia, link):
            one, name = await new_assignment(room), tutor.new_conversation()
            await hand_in(mia, one, work)
            judged = tutor_protocol.Judged(Verdict.ANSWERED, 0, 380, RelevanceReason.GRADE, None)
            link.script = lambda ask: (
                judged,
                tutor_protocol.Answered(link.answer(ask, reason=RelevanceReason.GRADE)),
            )

            def ask(text: str) -> tutor.Asking:
                return tutor.ask(mia, course=room.course, assignment=one, conversation=name, text=text)

            (end,) = await play(ask("did i get a good mark"))
            assert isinstance(end, tutor.TutorAnswered)
            assert end.exchange.records is not None
            assert end.exchange.records.lines == ("It is not graded yet.",)

            await grade(room, one, release=True)
            (seen,) = (await conversations.open_conversation(mia, conversation=name)).exchanges
            assert seen.records is not None
            assert seen.records.lines == ("You got 15 of 20 points.",)
            (read,) = (await conversations.open_conversation(room.instructor, conversation=name)).exchanges
            assert read.records is None
            assert (read.text, read.reason) == (
                "",
                "Their own computer told them, from the school's records, what grade they have.",
            )
            await play(ask("and why"))
            assert link.asks[-1].history == ()

    asyncio.run(run())

"""A student's own work: taking back, what late means, all of it in one list, finding it again."""

import asyncio
import csv
import io
import time
from pathlib import Path
from typing import Any

import pytest

from lms_desktop.client.courses import announcements, extensions
from lms_desktop.client.errors import Refused
from lms_desktop.client.files.preflight import inspect
from lms_desktop.client.grading import grading
from lms_desktop.client.home import search
from lms_desktop.client.questions import questions
from lms_desktop.client.session import Session
from lms_desktop.client.work import lateness, mywork, private, receipts, submit
from lms_desktop.client.work.assignment import assignment_page, withdraw
from lms_desktop.school import deadlines
from lms_desktop.school.announcements import Announcement
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.standings import StandingRow
from tests.client import pdfs
from tests.e2e.lab import (
    DAY_MS,
    HOUR_MS,
    Classroom,
    hand_in,
    new_assignment,
    only_file,
)


def test_what_is_taken_back_no_longer_counts_stays_in_the_history_and_can_be_handed_in_again(
    room: Classroom, tmp_path: Path
) -> None:
    async def run() -> None:
        student, assignment = room.students[0], await new_assignment(room)
        file = pdfs.sample(tmp_path)
        await hand_in(student, assignment, file)
        page = await assignment_page(student, assignment=assignment)
        assert page.standing is not None
        assert page.times.may_withdraw
        receipt = await receipts.receipt(student, version=page.standing)
        await withdraw(student, version=page.standing)

        page = await assignment_page(student, assignment=assignment)
        assert page.standing is None
        assert page.times.sentence.endswith("to submit")
        (version,) = page.versions
        assert version.withdrawn is not None
        assert not page.times.may_withdraw
        opened = await only_file(await submit.open_version(student, version=version))
        assert opened == file.read_bytes()
        assert (await receipts.receipt(student, version=version)).raw[:64] == receipt.raw[:64]
        seen = await grading.grading_room(room.instructor, assignment=assignment)
        (row,) = [row for row in seen.rows if row.student == student.person.number]
        assert row.counting is None, "staff are not asked to grade what was taken back"

        checked = await submit.check(student, assignment=assignment, paths=[file])
        assert not checked.identical, "the same file may be handed in again"
        await hand_in(student, assignment, file)
        page = await assignment_page(student, assignment=assignment)
        assert [one.counts for one in page.versions] == [True, False]
        with pytest.raises(Refused) as caught:
            await withdraw(student, version=page.versions[1])
        assert caught.value.code == Outcome.SUBMISSION_REPLACED

    asyncio.run(run())


def test_nothing_is_taken_back_past_the_due_time_or_once_a_grade_was_released(
    room: Classroom, tmp_path: Path
) -> None:
    async def run() -> None:
        student, file = room.students[0], pdfs.sample(tmp_path)
        late = await new_assignment(room, due_in_ms=-HOUR_MS)
        await hand_in(student, late, file)
        page = await assignment_page(student, assignment=late)
        assert page.standing is not None
        assert not page.times.may_withdraw
        with pytest.raises(Refused) as caught:
            await withdraw(student, version=page.standing)
        assert caught.value.code == Outcome.PAST_DUE

        graded = await new_assignment(room)
        await hand_in(student, graded, file)
        seen = await grading.grading_room(room.instructor, assignment=graded)
        (row,) = [row for row in seen.rows if row.student == student.person.number]
        await grading.save_draft(room.instructor, assignment=graded, row=row, points=700, feedback="Good.")
        preview = await grading.release_preview(room.instructor, assignment=graded)
        await grading.release(room.instructor, preview=preview)
        page = await assignment_page(student, assignment=graded)
        assert page.standing is not None
        assert not page.times.may_withdraw
        with pytest.raises(Refused) as caught:
            await withdraw(student, version=page.standing)
        assert caught.value.code == Outcome.ALREADY_GRADED

    asyncio.run(run())


def test_an_extension_an_excuse_and_a_closed_assignment_are_told_with_their_reasons(
    room: Classroom,
) -> None:
    async def run() -> None:
        student, other = room.students
        me = student.person.number
        assignment = await new_assignment(room, due_in_ms=-2 * HOUR_MS)
        page = await assignment_page(student, assignment=assignment)
        assert "2 hours ago" in page.times.rule()
        assert "marked late" in page.times.rule()
        await extensions.close_assignment(room.instructor, assignment=assignment)
        page = await assignment_page(student, assignment=assignment)
        assert "closed" in page.times.rule()
        assert page.times.sentence == "closed"
        due = int(time.time() * 1000) + DAY_MS
        await extensions.extend(
            room.instructor,
            assignment=assignment,
            students=[me],
            due_ms=due,
            reason="A <b>bus</b> was late.",
        )
        page = await assignment_page(student, assignment=assignment)
        assert page.times.takes_work
        assert page.extension_reason == "A <b>bus</b> was late."
        assert deadlines.clock_text(due, student.zone) in page.times.extension()
        assert "for everyone else" in page.times.extension().lower()
        elsewhere = await assignment_page(other, assignment=assignment)
        assert not elsewhere.times.takes_work
        assert elsewhere.extension_reason == ""
        await extensions.excuse(
            room.instructor, assignment=assignment, students=[me], excused=True, reason="Ill."
        )
        page = await assignment_page(student, assignment=assignment)
        assert page.times.sentence == "excused"
        assert "excused" in page.times.rule()
        assert page.excuse_reason == "Ill."

    asyncio.run(run())


def test_all_work_stands_in_one_list_that_can_be_exported(room: Classroom, tmp_path: Path) -> None:
    async def run() -> None:
        student, assignment = room.students[1], await new_assignment(room)
        first = pdfs.sample(tmp_path, "=cmd'x'!A1.pdf")
        await hand_in(student, assignment, first)
        second = pdfs.unlike_any_other(tmp_path, "zweite Fassung – ж.pdf", 7)
        await hand_in(student, assignment, second)
        work = await mywork.my_work(student)
        assert [piece.row.number for piece in work.pieces[:2]] == [2, 1]
        assert [piece.row.counts for piece in work.pieces[:2]] == [True, False]
        assert work.pieces[0].details is not None
        assert [file.name for file in work.pieces[0].details.files] == [second.name]
        assert work.courses == ((room.course, "Testing"),)
        await hand_in(room.students[0], assignment, first)
        others = await mywork.my_work(room.students[0])
        assert not {piece.row.submission for piece in others.pieces} & {
            piece.row.submission for piece in work.pieces
        }
        saved = await mywork.save_list(student, pieces=work.pieces, destination=tmp_path / "work.csv")
        lines = list(csv.DictReader(io.StringIO(saved.read_text("utf-8-sig"))))
        assert [line["state"] for line in lines[:2]] == ["counts", "replaced"]
        assert lines[0]["sha256"] == (await inspect(second)).file.sha256.hex()
        assert lines[1]["file"] == f"'{first.name}", "a spreadsheet computes nothing of it"
        assert lines[0]["due"].endswith(("+01:00", "+02:00"))

    asyncio.run(run())


def test_everything_is_found_again_and_questions_only_by_those_who_may_open_them(room: Classroom) -> None:
    async def run() -> None:
        student, other = room.students
        await questions.ask_instructor(
            student, course=room.course, text="Why does the Überlauf happen in <b>line</b> 3?"
        )
        await announcements.publish(
            room.instructor,
            course=room.course,
            content=Announcement("Room change", "We meet in the Überseehaus."),
        )

        async def titles(session: Session, words: str) -> list[tuple[str, str]]:
            found = search.find(await search.gather(session), words)
            return [(one.entry.kind.value, one.entry.title) for one in found]

        question = ("question", "Why does the Überlauf happen in <b>line</b> 3?")
        told = ("announcement", "Room change")
        assert await titles(student, "uberlauf LINE") == [question]
        assert await titles(room.instructor, "überlauf") == [question]
        assert await titles(other, "überlauf") == []
        assert await titles(other, "uberSee") == [told]
        assert ("course", "Testing") in await titles(room.admin, "testing")
        assert await titles(student, "   ") == []
        assert await titles(student, "x" * 5000) == []
        await new_assignment(room)
        works = search.find(await search.gather(student), "work")
        assert len(works) == 2
        assert {found.entry.kind for found in works} == {search.SearchKind.ASSIGNMENT}

    asyncio.run(run())


def test_what_lay_in_the_clear_goes_and_what_is_being_handed_in_stays(room: Classroom) -> None:
    async def run() -> None:
        student = room.students[0]
        copy = await private.copy_out(student, b"%PDF", "../../<b>ж</b>" + "x" * 300 + ".pdf")
        assert copy.parent.parent == student.private
        assert copy.suffix == ".pdf"
        made = student.private / "made-1" / "work.pdf"
        kept = student.private / "made-2" / "work.pdf"
        for path in (made, kept):
            path.parent.mkdir()
            pdfs.sample(path.parent)
        lane = bytes(16)
        begun = submit.Unfinished(1, "Essay", "", (await inspect(kept),), lane, 1)
        student.drafts.keep(f"submit/{lane.hex()}", begun)
        private.clean(student.private, await private.in_use(student))
        assert not copy.exists()
        assert not made.exists()
        assert kept.exists()
        student.drafts.forget(f"submit/{lane.hex()}")
        private.clean(student.private, await private.in_use(student))
        assert not kept.exists()

    asyncio.run(run())


DUE = 1_775_000_000_000  # Wed 1 Apr 2026, 01:33:20 in Oslo, three days into summer time


def times(
    *, due: int = DUE, now: int = DUE - HOUR_MS, extended: bool = False, graded: bool = False
) -> lateness.Timetable:
    values: dict[str, Any] = {
        "due": due,
        "reason": deadlines.Reason.EXTENSION if extended else deadlines.Reason.ASSIGNMENT,
        "submission": 1,
        "graded_submission": 1,
        "released": 1 if graded else None,
    }
    fields: dict[str, Any] = {name: values.get(name) for name in StandingRow.__struct_fields__}
    return lateness.Timetable(StandingRow(**fields), DUE - HOUR_MS, now, "Europe/Oslo")


def test_every_sentence_about_a_time_names_its_zone() -> None:
    early, after = times(), times(now=1_775_000_060_000)
    for sentence in (
        early.rule(),
        after.rule(),
        early.replacing(2),
        after.replacing(2),
        early.withdrawing(2),
    ):
        assert "Wed 1 Apr 2026, 01:33 (Europe/Oslo, UTC+02:00)" in sentence
    assert "marked late" in after.replacing(2)
    assert "Replaces version 2" in early.replacing(2)
    assert early.may_withdraw
    assert not after.may_withdraw
    assert not times(graded=True).may_withdraw
    assert times(due=1_775_000_000_000 - 60_000, now=1_775_000_000_000).may_withdraw is False
    assert times(extended=True).extension().count("Europe/Oslo") == 2
    assert times().extension() == ""

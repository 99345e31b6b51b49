"""Unsubmitting, due date messages, submission history, search and temporary files."""

import csv
import io
import time
from pathlib import Path
from typing import Any

import pytest

from lms_desktop.client.courses import announcements, extensions
from lms_desktop.client.errors import CommandRejectedError
from lms_desktop.client.files.preflight import inspect_file
from lms_desktop.client.formatting import format_deadline
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.messages import threads
from lms_desktop.client.overview import search
from lms_desktop.client.session import Session
from lms_desktop.client.submissions import due_dates, my_submissions, receipts, submit, temp_files
from lms_desktop.client.submissions.labels import assignment_badge
from lms_desktop.client.submissions.student_assignment import load_assignment_details, unsubmit
from lms_desktop.school import deadlines
from lms_desktop.school.courses.announcements import Announcement
from lms_desktop.school.courses.assignments import SubmissionType
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow
from tests.client import pdfs
from tests.e2e.lab import DAY_MS, HOUR_MS, Classroom, new_assignment, read_single_file, submit_file
from tests.support.async_tests import async_test


@async_test
async def test_unsubmitted_version_stays_in_history_and_can_be_resubmitted(
    classroom: Classroom, tmp_path: Path
) -> None:
    student, assignment = classroom.students[0], await new_assignment(classroom)
    file = pdfs.sample(tmp_path)
    await submit_file(student, assignment, file)
    page = await load_assignment_details(student, assignment=assignment)
    assert page.current_version is not None
    assert page.deadline.can_unsubmit
    receipt = await receipts.load_receipt(student, version=page.current_version)
    await unsubmit(student, version=page.current_version)

    page = await load_assignment_details(student, assignment=assignment)
    assert page.current_version is None
    assert assignment_badge(page)[0].endswith("left")
    (version,) = page.versions
    assert version.withdrawn is not None
    assert not page.deadline.can_unsubmit
    opened = await read_single_file(await submit.open_own_submission(student, version=version))
    assert opened == file.read_bytes()
    assert (await receipts.load_receipt(student, version=version)).raw[:64] == receipt.raw[:64]
    grading_list = await load_grading_list(classroom.instructor, assignment=assignment)
    (row,) = [row for row in grading_list.rows if row.student == student.person.number]
    assert row.current_version is None, "unsubmitted work must not need grading"

    prepared = await submit.prepare_submission(student, assignment=assignment, paths=[file])
    assert not prepared.is_unchanged, "the same file can be resubmitted"
    await submit_file(student, assignment, file)
    page = await load_assignment_details(student, assignment=assignment)
    assert [item.is_current for item in page.versions] == [True, False]
    with pytest.raises(CommandRejectedError) as caught:
        await unsubmit(student, version=page.versions[1])
    assert caught.value.code == Outcome.SUBMISSION_REPLACED


@async_test
async def test_unsubmit_is_rejected_after_due_date_or_grade_release(
    classroom: Classroom, tmp_path: Path
) -> None:
    student, file = classroom.students[0], pdfs.sample(tmp_path)
    late = await new_assignment(classroom, due_in_ms=-HOUR_MS)
    await submit_file(student, late, file)
    page = await load_assignment_details(student, assignment=late)
    assert page.current_version is not None
    assert not page.deadline.can_unsubmit
    with pytest.raises(CommandRejectedError) as caught:
        await unsubmit(student, version=page.current_version)
    assert caught.value.code == Outcome.PAST_DUE

    graded = await new_assignment(classroom)
    await submit_file(student, graded, file)
    grading_list = await load_grading_list(classroom.instructor, assignment=graded)
    (row,) = [row for row in grading_list.rows if row.student == student.person.number]
    await save_grade_draft(classroom.instructor, assignment=graded, row=row, points=700, feedback="Good.")
    preview = await preview_release(classroom.instructor, assignment=graded)
    await release_grades(classroom.instructor, preview=preview)
    page = await load_assignment_details(student, assignment=graded)
    assert page.current_version is not None
    assert not page.deadline.can_unsubmit
    with pytest.raises(CommandRejectedError) as caught:
        await unsubmit(student, version=page.current_version)
    assert caught.value.code == Outcome.ALREADY_GRADED


@async_test
async def test_extension_exemption_and_closure_are_explained(
    classroom: Classroom,
) -> None:
    student, other = classroom.students
    student_id = student.person.number
    assignment = await new_assignment(classroom, due_in_ms=-2 * HOUR_MS)
    page = await load_assignment_details(student, assignment=assignment)
    assert "2 hours ago" in page.deadline.late_policy_text()
    assert "marked late" in page.deadline.late_policy_text()
    await extensions.close_assignment(classroom.instructor, assignment=assignment)
    page = await load_assignment_details(student, assignment=assignment)
    assert "closed" in page.deadline.late_policy_text()
    assert assignment_badge(page)[0] == "Missing"
    due = int(time.time() * 1000) + DAY_MS
    await extensions.grant_extension(
        classroom.instructor,
        assignment=assignment,
        students=[student_id],
        due_ms=due,
        reason="A <b>bus</b> was late.",
    )
    page = await load_assignment_details(student, assignment=assignment)
    assert page.deadline.accepts_submissions
    assert page.extension_reason == "A <b>bus</b> was late."
    assert format_deadline(due, student.zone) in page.deadline.extension_text()
    assert "original due date" in page.deadline.extension_text().lower()
    elsewhere = await load_assignment_details(other, assignment=assignment)
    assert not elsewhere.deadline.accepts_submissions
    assert elsewhere.extension_reason == ""
    await extensions.set_exemption(
        classroom.instructor, assignment=assignment, students=[student_id], exempt=True, reason="Ill."
    )
    page = await load_assignment_details(student, assignment=assignment)
    assert assignment_badge(page)[0] == "Exempt"
    assert "exempt" in page.deadline.late_policy_text()
    assert page.exemption_reason == "Ill."


@async_test
async def test_submission_history_is_listed_and_exported(classroom: Classroom, tmp_path: Path) -> None:
    student, assignment = classroom.students[1], await new_assignment(classroom)
    first = pdfs.sample(tmp_path, "=cmd'x'!A1.pdf")
    await submit_file(student, assignment, first)
    second = pdfs.unique(tmp_path, "zweite Fassung – ж.pdf", 7)
    await submit_file(student, assignment, second)
    loaded = await my_submissions.load_submission_history(student)
    assert [entry.row.number for entry in loaded.entries[:2]] == [2, 1]
    assert [entry.row.is_current for entry in loaded.entries[:2]] == [True, False]
    assert loaded.entries[0].details is not None
    assert [file.name for file in loaded.entries[0].details.files] == [second.name]
    assert {entry.row.course_title for entry in loaded.entries} == {"Testing"}
    await submit_file(classroom.students[0], assignment, first)
    others = await my_submissions.load_submission_history(classroom.students[0])
    assert not {entry.row.submission for entry in others.entries} & {
        entry.row.submission for entry in loaded.entries
    }
    saved = await my_submissions.export_history_csv(
        student, entries=loaded.entries, destination=tmp_path / "work.csv"
    )
    lines = list(csv.DictReader(io.StringIO(saved.read_text("utf-8-sig"))))
    assert [line["state"] for line in lines[:2]] == ["current", "replaced"]
    assert lines[0]["sha256"] == (await inspect_file(second)).file.sha256.hex()
    assert lines[1]["file"] == f"'{first.name}", "formulas must be escaped"
    assert lines[0]["due"].endswith(("+01:00", "+02:00"))


@async_test
async def test_search_finds_messages_only_for_those_who_can_decrypt_them(classroom: Classroom) -> None:
    student, other = classroom.students
    await threads.ask_instructor(
        student, course=classroom.course, text="Why does the Überlauf happen in <b>line</b> 3?"
    )
    await announcements.publish(
        classroom.instructor,
        course=classroom.course,
        content=Announcement("Room change", "We meet in the Überseehaus."),
    )

    async def titles(session: Session, query: str) -> list[tuple[str, str]]:
        results = search.find_matches(await search.build_index(session), query)
        return [(item.entry.kind.value, item.entry.title) for item in results]

    question = ("question", "Why does the Überlauf happen in <b>line</b> 3?")
    announcement = ("announcement", "Room change")
    assert await titles(student, "uberlauf LINE") == [question]
    assert await titles(classroom.instructor, "überlauf") == [question]
    assert await titles(other, "überlauf") == []
    assert await titles(other, "uberSee") == [announcement]
    assert ("course", "Testing") in await titles(classroom.admin, "testing")
    assert await titles(student, "   ") == []
    assert await titles(student, "x" * 5000) == []
    await new_assignment(classroom)
    hits = search.find_matches(await search.build_index(student), "work")
    assert len(hits) == 2
    assert {hit.entry.kind for hit in hits} == {search.SearchKind.ASSIGNMENT}


@async_test
async def test_temp_files_are_removed_unless_being_submitted(classroom: Classroom) -> None:
    student = classroom.students[0]
    copy = await temp_files.write_temp_file(student, b"%PDF", "../../<b>ж</b>" + "x" * 300 + ".pdf")
    assert copy.parent.parent == student.private_dir
    assert copy.suffix == ".pdf"
    generated = student.private_dir / "generated-1" / "work.pdf"
    in_use = student.private_dir / "generated-2" / "work.pdf"
    for path in (generated, in_use):
        path.parent.mkdir()
        pdfs.sample(path.parent)
    client_session = bytes(16)
    upload = submit.PendingUpload(1, "Essay", "", (await inspect_file(in_use),), client_session, 1)
    await student.local_autosaves.save(f"submit/{client_session.hex()}", upload)
    temp_files.remove_temp_files(student.private_dir, await temp_files.files_in_use(student))
    assert not copy.exists()
    assert not generated.exists()
    assert in_use.exists()
    await student.local_autosaves.delete(f"submit/{client_session.hex()}")
    temp_files.remove_temp_files(student.private_dir, await temp_files.files_in_use(student))
    assert not in_use.exists()


DUE = 1_775_000_000_000  # Wed 1 Apr 2026, 01:33:20 in Oslo, three days into summer time


def make_deadline(
    *, due: int = DUE, now: int = DUE - HOUR_MS, extended: bool = False, graded: bool = False
) -> due_dates.StudentDeadline:
    values: dict[str, Any] = {
        "due": due,
        "reason": deadlines.DeadlineSource.EXTENSION if extended else deadlines.DeadlineSource.ASSIGNMENT,
        "submission": 1,
        "submission_type": SubmissionType.FILES,
        "graded_submission": 1,
        "released": 1 if graded else None,
    }
    fields: dict[str, Any] = {name: values.get(name) for name in SubmissionStatusRow.__struct_fields__}
    return due_dates.StudentDeadline(SubmissionStatusRow(**fields), DUE - HOUR_MS, now, "Europe/Oslo")


def test_due_date_messages_include_the_date() -> None:
    early, after = make_deadline(), make_deadline(now=1_775_000_060_000)
    for sentence in (
        early.due_text,
        early.resubmit_text(2),
        after.resubmit_text(2),
        early.unsubmit_text(2),
    ):
        assert "Wed 1 Apr 2026, 01:33" in sentence
        assert format_deadline(DUE, "Europe/Oslo") in sentence
    assert "Apr" not in early.late_policy_text() + after.late_policy_text(), "the page header has the date"
    assert "marked late" in after.resubmit_text(2)
    assert "replaces version 2" in early.resubmit_text(2)
    assert early.can_unsubmit
    assert not after.can_unsubmit
    assert not make_deadline(graded=True).can_unsubmit
    assert make_deadline(due=1_775_000_000_000 - 60_000, now=1_775_000_000_000).can_unsubmit is False
    assert make_deadline(extended=True).extension_text().count("Europe/Oslo") == 2
    assert make_deadline().extension_text() == ""

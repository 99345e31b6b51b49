"""Bulk download, returned files, the comment bank, CSV import and export, and grade conflicts."""

import asyncio
import csv
import hashlib
import io
import shutil
import zipfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path, PurePath

import pytest

from lms_desktop.client.courses import course, extensions
from lms_desktop.client.courses import staff as staff_api
from lms_desktop.client.errors import (
    CannotDecryptError,
    CommandRejectedError,
    FileWriteError,
    InvalidFileError,
    InvalidInputError,
)
from lms_desktop.client.gradebook.export import export_gradebook
from lms_desktop.client.gradebook.loading import load_gradebook
from lms_desktop.client.grading.feedback import comment_bank
from lms_desktop.client.grading.feedback.feedback_files import open_returned_files
from lms_desktop.client.grading.grade_autosaves import save_grade_form
from lms_desktop.client.grading.grade_drafts import GradeLocks, resolve_grade_conflict, save_grade_draft
from lms_desktop.client.grading.grade_revisions import find_grade_conflict
from lms_desktop.client.grading.grading_list import GradingRow, load_grading_list
from lms_desktop.client.grading.offline import bulk_download, grade_csv, returned_files
from lms_desktop.client.grading.offline.grade_csv import ImportState
from lms_desktop.client.grading.offline.returned_files import ReturnState
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.grading.student.own_grades import load_own_grades
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.people import people
from lms_desktop.client.people.people import NewPerson
from lms_desktop.client.session import Role, School, Session
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from tests.client import pdfs
from tests.e2e.lab import (
    Classroom,
    classroom_template,
    copy_classroom,
    new_assignment,
    read_single_file,
    sign_in,
    submit_file,
)
from tests.support.async_tests import async_test
from tests.support.machines.disk_scan import find_secrets, samples
from tests.support.templates import Templates

NAMES = (("nul", '=cmd|"/c calc"!A0 <b>&: .'), ("long", "名" * 200))


@dataclass
class GradingFixture:
    """A course with two instructors and three students. The two with awkward names have submitted."""

    classroom: Classroom
    second: Session
    students: list[Session]
    submitted_files: dict[str, Path]
    assignment: int

    @property
    def staff(self) -> Session:
        return self.classroom.instructor

    async def rows(self, session: Session | None = None) -> dict[str, GradingRow]:
        """Return the grading rows by username."""
        grading_list = await load_grading_list(session or self.staff, assignment=self.assignment)
        return {row.username: row for row in grading_list.rows}

    async def draft(self, username: str, points: int, session: Session | None = None) -> None:
        row = (await self.rows(session))[username]
        await save_grade_draft(
            session or self.staff, assignment=self.assignment, row=row, points=points, feedback="-1 & so on"
        )


async def _submit_work(classroom: Classroom) -> None:
    new = [NewPerson(username, name) for username, name in NAMES]
    new.append(NewPerson("second", "Sam Second", Role.INSTRUCTOR))
    invitations = [await people.add_person(classroom.admin, person=person) for person in new]
    *students, second = [
        await classroom.school.first_sign_in(classroom.school.nodes[0], invitation)
        for invitation in invitations
    ]
    numbers = tuple(student.person.number for student in students)
    await course.enrol(classroom.instructor, course=classroom.course, students=numbers)
    both = (classroom.instructor.person.number, second.person.number)
    await staff_api.set_staff(classroom.instructor, course=classroom.course, people=both)
    for number, student in enumerate(students):
        await submit_file(
            student, classroom.assignment, pdfs.unique(classroom.school.folder, f"w{number}.pdf", number)
        )


@pytest.fixture
def graders(templates: Templates) -> Iterator[GradingFixture]:
    with copy_classroom(templates, classroom_template("marking", prepare=_submit_work)) as classroom:
        work = {
            username: classroom.school.folder / f"w{number}.pdf" for number, (username, _) in enumerate(NAMES)
        }
        second, *students = (
            asyncio.run(sign_in(classroom.school, username)) for username in ("second", *work)
        )
        yield GradingFixture(classroom, second, students, work, classroom.assignment)


def read_csv(path: Path) -> list[dict[str, str]]:
    return list(csv.DictReader(io.StringIO(path.read_text(encoding="utf-8-sig"), newline="")))


def names(folder: Path) -> list[str]:
    return sorted(path.name for path in folder.iterdir())


@async_test
async def test_bulk_download_writes_an_index_and_resumes(graders: GradingFixture, tmp_path: Path) -> None:
    steps: list[bulk_download.DownloadProgress] = []
    first = await bulk_download.download_submissions(
        graders.staff, assignment=graders.assignment, folder=tmp_path, on_progress=steps.append
    )
    assert (first.written, first.skipped, first.missing, first.failed) == (2, 0, 1, ())
    assert [step.done for step in steps] == [1, 2]
    index = {line["username"]: line for line in read_csv(first.folder / bulk_download.INDEX_FILE)}
    for username, path in graders.submitted_files.items():
        line = index[username]
        copy = first.folder / line["file"]
        assert copy.name == path.name
        assert copy.read_bytes() == path.read_bytes()
        assert line["sha256"] == hashlib.sha256(path.read_bytes()).hexdigest()
        assert f"({username}) - v1 - " in copy.parent.name
        assert line["submitted"] < line["due"]
        assert len(copy.parent.name.encode()) < 120
    assert index["nul"]["name"].startswith("'=cmd"), "formulas must be escaped"
    missing = next(line for line in index.values() if line["status"] == "missing")
    assert missing["file"] == missing["sha256"] == ""
    assert names(tmp_path) == [first.folder.name]

    damaged, partial = (first.folder / index[username]["file"] for username in graders.submitted_files)
    damaged.write_bytes(damaged.read_bytes()[:-100])
    partial.unlink()
    partial.with_name(partial.name + ".part").write_bytes(b"half")
    repeated = await bulk_download.download_submissions(
        graders.staff, assignment=graders.assignment, folder=tmp_path
    )
    assert repeated.folder == first.folder
    assert (repeated.written, repeated.skipped) == (2, 0)
    third = await bulk_download.download_submissions(
        graders.staff, assignment=graders.assignment, folder=tmp_path
    )
    assert (third.written, third.skipped) == (0, 2)
    assert len(names(first.folder)) == 3
    annotated = damaged.read_bytes() + b"% well done\nstartxref\n0\n%%EOF\n"
    damaged.write_bytes(annotated)
    fourth = await bulk_download.download_submissions(
        graders.staff, assignment=graders.assignment, folder=tmp_path
    )
    assert (fourth.written, fourth.skipped, fourth.modified) == (0, 2, 1)
    assert damaged.read_bytes() == annotated, "annotations must be preserved"


@async_test
async def test_bulk_download_never_follows_links_or_reuses_unrelated_folders(
    graders: GradingFixture, tmp_path: Path
) -> None:
    name = (
        await bulk_download.download_submissions(
            graders.staff, assignment=graders.assignment, folder=tmp_path
        )
    ).folder
    other, outside = tmp_path / "other", tmp_path / "outside"
    other.mkdir()
    outside.mkdir()
    try:
        (other / name.name).symlink_to(outside, target_is_directory=True)
    except OSError:
        (other / name.name).mkdir()  # An unrelated folder with the same name.
    result = await bulk_download.download_submissions(
        graders.staff, assignment=graders.assignment, folder=other
    )
    assert result.folder == other / f"{name.name} (2)"
    assert not list(outside.iterdir())
    victim = tmp_path / "victim"
    victim.write_bytes(b"mine")
    work, *_rest = result.folder.glob("*/*.pdf")
    work.unlink()
    try:
        work.symlink_to(victim)
        work.with_name(work.name + ".part").symlink_to(victim)
    except OSError:
        return
    await bulk_download.download_submissions(graders.staff, assignment=graders.assignment, folder=other)
    assert victim.read_bytes() == b"mine"
    assert not work.is_symlink()
    shutil.rmtree(work.parent)
    work.parent.symlink_to(outside, target_is_directory=True)
    with pytest.raises(FileWriteError, match="Links and shortcuts"):
        await bulk_download.download_submissions(graders.staff, assignment=graders.assignment, folder=other)
    assert not list(outside.iterdir())


@async_test
async def test_cancelled_download_leaves_no_partial_files(graders: GradingFixture, tmp_path: Path) -> None:
    arrived = asyncio.Event()
    task = asyncio.create_task(
        bulk_download.download_submissions(
            graders.staff,
            assignment=graders.assignment,
            folder=tmp_path,
            on_progress=lambda _step: arrived.set(),
        )
    )
    await arrived.wait()
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    (name,) = names(tmp_path)
    folder = tmp_path / name
    originals = {path.read_bytes() for path in graders.submitted_files.values()}
    assert all(path.read_bytes() in originals for path in folder.glob("*/*"))
    result = await bulk_download.download_submissions(
        graders.staff, assignment=graders.assignment, folder=tmp_path
    )
    assert result.written + result.skipped == 2


@async_test
async def test_returned_files_are_hidden_until_release(graders: GradingFixture, tmp_path: Path) -> None:
    staff, student = graders.staff, graders.students[0]
    rows = await graders.rows()
    annotated = pdfs.unique(tmp_path, "annotated.pdf", 77).read_bytes()
    path = tmp_path / "back.zip"
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr(
            f"{bulk_download.student_folder_name(rows['nul'], rows['nul'].versions[0])}/w0.pdf", annotated
        )
        archive.write(graders.submitted_files["long"], "x (long) - v1 - on time.pdf")
        archive.writestr("../../(nul).pdf", annotated)
        archive.writestr("notes.pdf", annotated)
        archive.writestr("(second).txt", b"staff are no students")
    preview = await returned_files.preview_returns(staff, assignment=graders.assignment, path=path)
    states = {line.name.rsplit("/", 1)[-1]: line.state for line in preview.lines}
    assert sorted(states.values()) == sorted(
        [
            ReturnState.MATCHED,  # Not the file with a path traversal.
            ReturnState.UNCHANGED,
            ReturnState.UNUSABLE,
            ReturnState.UNMATCHED,
            ReturnState.UNMATCHED,
        ]
    )
    await preview.close()
    assert not preview.folder.exists()

    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr(
            f"{bulk_download.student_folder_name(rows['nul'], rows['nul'].versions[0])}/w0.pdf", annotated
        )
    preview = await returned_files.preview_returns(staff, assignment=graders.assignment, path=path)
    assert [line.state for line in preview.lines] == [ReturnState.MATCHED]
    assert (await graders.rows())["nul"].latest_grade is None, "a preview must not write anything"
    await preview.close()
    await graders.draft("nul", 900)
    preview = await returned_files.preview_returns(staff, assignment=graders.assignment, path=path)
    result = await returned_files.return_matched_files(staff, preview=preview)
    await preview.close()
    assert (result.returned, result.failed) == (1, ())
    row = (await graders.rows(graders.second))["nul"]
    assert row.saved_grade is not None
    assert (row.saved_grade.points, row.saved_grade.feedback) == (900, "-1 & so on")
    assert row.saved_grade.returned is not None
    assert (
        await read_single_file(await open_returned_files(graders.second, row.saved_grade.returned))
        == annotated
    )

    page = await load_assignment_details(student, assignment=graders.assignment)
    assert page.grade is None
    assert not find_secrets(graders.classroom.school.folder, samples("annotated", annotated[5_000:295_000]))
    repeated = await returned_files.preview_returns(staff, assignment=graders.assignment, path=path)
    assert [line.state for line in repeated.lines] == [ReturnState.UNCHANGED]
    await repeated.close()

    await release_grades(staff, preview=await preview_release(staff, assignment=graders.assignment))
    page = await load_assignment_details(student, assignment=graders.assignment)
    assert page.grade is not None
    assert page.grade.content.returned is not None
    assert (
        await read_single_file(await open_returned_files(student, page.grade.content.returned)) == annotated
    )
    (line,) = [item for item in await load_own_grades(student) if item.assignment == graders.assignment]
    assert line.content.returned == page.grade.content.returned


@async_test
async def test_annotated_copy_is_returned_and_its_original_skipped(
    graders: GradingFixture, tmp_path: Path
) -> None:
    staff, assignment = graders.staff, graders.assignment
    folder = (await bulk_download.download_submissions(staff, assignment=assignment, folder=tmp_path)).folder
    (original,) = folder.glob("*(long)*/*.pdf")
    copy = pdfs.unique(original.parent, "annotated.pdf", 78)
    original.with_suffix(".xopp").write_bytes(b"what the annotator keeps for itself")
    preview = await returned_files.preview_returns(staff, assignment=assignment, path=folder)
    states = {PurePath(line.name).name: line.state for line in preview.lines if "(long)" in line.name}
    assert states == {
        copy.name: ReturnState.MATCHED,
        original.name: ReturnState.UNCHANGED,
        original.with_suffix(".xopp").name: ReturnState.UNUSABLE,
    }
    await preview.close()


@async_test
async def test_a_bad_pdf_and_files_for_two_versions_are_not_returned(
    graders: GradingFixture, tmp_path: Path
) -> None:
    folder, assignment, student = (
        tmp_path / "back",
        await new_assignment(graders.classroom),
        graders.students[0],
    )
    for number in range(2):
        await submit_file(student, assignment, pdfs.unique(tmp_path, "work.pdf", 60 + number))
    folder.mkdir()
    pdfs.truncated(folder).rename(folder / "long.pdf")
    pdfs.sample(folder, "(nul) - v1 - a.pdf")
    pdfs.unique(folder, "(nul) - v2 - b.pdf", 5)
    pdfs.unique(folder, "(mia) - v9 - on time.pdf", 6)
    (folder / "work.pdf").unlink(missing_ok=True)
    preview = await returned_files.preview_returns(graders.staff, assignment=assignment, path=folder)
    states = {line.name: line.state for line in preview.lines}
    assert states["long.pdf"] is ReturnState.UNUSABLE
    assert states["(nul) - v1 - a.pdf"] is states["(nul) - v2 - b.pdf"] is ReturnState.AMBIGUOUS
    assert preview.matched == ()
    await preview.close()
    (folder / "(nul) - v1 - a.pdf").rename(folder / "(nul) - v2 - a.pdf")
    preview = await returned_files.preview_returns(graders.staff, assignment=assignment, path=folder)
    ((recipient, files),) = preview.students
    assert (recipient.username, [entry.file.name for entry in files]) == (
        "nul",
        ["(nul) - v2 - a.pdf", "(nul) - v2 - b.pdf"],
    )
    await preview.close()
    with pytest.raises(InvalidFileError):
        await returned_files.preview_returns(
            graders.staff, assignment=graders.assignment, path=folder / "long.pdf"
        )


@async_test
async def test_comment_bank_is_shared_only_among_staff(graders: GradingFixture) -> None:
    staff, course_id = graders.staff, graders.classroom.course
    saved = await comment_bank.save_comment(
        staff, course=course_id, text="  Units are missing.  ", points=-50
    )
    await comment_bank.save_comment(staff, course=course_id, text="Well argued")
    comments = await comment_bank.list_comments(graders.second, course=course_id)
    assert [(item.text, item.points) for item in comments] == [
        ("Units are missing.", -50),
        ("Well argued", None),
    ]
    assert [item.text for item in comment_bank.search_comments(comments, "missing UNITS")] == [
        "Units are missing."
    ]
    await comment_bank.save_comment(
        graders.second, course=course_id, text="No units", points=-25, replaces=saved.record_id
    )
    comments = await comment_bank.list_comments(staff, course=course_id)
    assert [item.text for item in comments] == ["No units", "Well argued"]
    await comment_bank.delete_comment(staff, course=course_id, comment=comments[0].comment)
    assert [item.text for item in await comment_bank.list_comments(staff, course=course_id)] == [
        "Well argued"
    ]
    for text in ("Mine", "Theirs"):  # two edits of the same version are both kept
        await comment_bank.save_comment(staff, course=course_id, text=text, replaces=comments[1].comment)
    comments = await comment_bank.list_comments(staff, course=course_id)
    assert [item.text for item in comments] == ["Mine", "Theirs"]
    with pytest.raises(InvalidInputError):
        await comment_bank.save_comment(staff, course=course_id, text=" ")
    with pytest.raises(CommandRejectedError):
        await comment_bank.save_comment(graders.students[0], course=course_id, text="mine")
    with pytest.raises(CannotDecryptError):
        await graders.students[0].decryptor.course_key(course_id, 1)


@async_test
async def test_concurrent_grades_conflict_until_resolved(graders: GradingFixture) -> None:
    first, second, assignment = graders.staff, graders.second, graders.assignment
    seen_by_first = (await graders.rows(first))["long"]
    seen_by_second = (await graders.rows(second))["long"]
    await save_grade_draft(first, row=seen_by_first, points=700, feedback="mine", assignment=assignment)
    await save_grade_draft(second, row=seen_by_second, points=800, feedback="other", assignment=assignment)
    student = seen_by_first.student
    assert await find_grade_conflict(first, student=student, assignment=assignment) is None
    conflict = await find_grade_conflict(second, student=student, assignment=assignment)
    assert conflict is not None
    assert (conflict.theirs.points, conflict.mine.points) == (700, 800)
    row = (await graders.rows(first))["long"]
    await save_grade_draft(first, row=row, points=750, feedback="mine, typed on", assignment=assignment)
    conflict = await find_grade_conflict(second, student=student, assignment=assignment)
    assert conflict is not None, "a further draft must not resolve the conflict"
    assert (conflict.theirs.points, conflict.mine.points) == (750, 800)
    row = (await graders.rows(second))["long"]
    assert row.other_grader_row is not None
    assert row.other_grader_row.author_name == first.person.name
    await resolve_grade_conflict(second, row=row, conflict=conflict, keep_mine=True, assignment=assignment)
    assert await find_grade_conflict(second, student=student, assignment=assignment) is None
    row = (await graders.rows(first))["long"]
    assert row.saved_grade is not None
    assert row.saved_grade.points == 800


@async_test
async def test_stale_local_draft_does_not_hide_a_newer_grade(graders: GradingFixture) -> None:
    first, second, assignment = graders.staff, graders.second, await new_assignment(graders.classroom)

    async def row(username: str) -> GradingRow:
        grading_list = (await load_grading_list(first, assignment=assignment)).rows
        return next(row for row in grading_list if row.username == username)

    for username in ("nul", "long"):  # Drafts left by an app crash.
        student = (await row(username)).student
        draft = GradeContent(800, "an old thought")
        await save_grade_form(first, assignment=assignment, student=student, content=draft, base_grade=None)
        assert (await row(username)).latest_grade == GradeContent(800, "an old thought")
    await save_grade_draft(second, assignment=assignment, row=await row("nul"), points=600, feedback="")
    other_machine = Session(
        first.link,
        School(first.cluster_id, first.school, first.zone),
        first.person,
        first.keys,
        graders.classroom.school.folder / "another computer",
    )
    await save_grade_draft(
        other_machine, assignment=assignment, row=await row("long"), points=700, feedback=""
    )

    colleagues, own = await row("nul"), await row("long")
    assert [item.latest_grade and item.latest_grade.points for item in (colleagues, own)] == [600, 700]
    assert not any(item.has_autosave for item in (colleagues, own)), (
        "autosave would overwrite the newer grade"
    )
    conflict = await find_grade_conflict(first, assignment=assignment, student=colleagues.student)
    assert conflict is not None, "the draft must not be lost"
    assert (conflict.theirs.points, conflict.mine.feedback) == (600, "an old thought")
    assert await find_grade_conflict(first, assignment=assignment, student=own.student) is None
    await resolve_grade_conflict(
        first, assignment=assignment, row=colleagues, conflict=conflict, keep_mine=False
    )
    assert await find_grade_conflict(first, assignment=assignment, student=colleagues.student) is None


@async_test
async def test_imported_grade_applies_to_the_exported_version(
    graders: GradingFixture, tmp_path: Path
) -> None:
    staff, assignment = graders.staff, await new_assignment(graders.classroom)
    replaced, absent = graders.students
    await submit_file(replaced, assignment, pdfs.unique(tmp_path, "first.pdf", 50))
    path = await grade_csv.export_grades(staff, assignment=assignment, path=tmp_path / "grades.csv")
    for student in graders.students:
        work = f"{student.person.username}.pdf"
        await submit_file(student, assignment, pdfs.unique(tmp_path, work, student.person.number))
    marked = [line | {"points": "0" if line["status"] == "missing" else "9"} for line in read_csv(path)]
    with path.open("w", encoding="utf-8", newline="") as file:
        writer = csv.DictWriter(file, grade_csv.GRADE_HEADINGS)
        writer.writeheader()
        writer.writerows(marked)

    preview = await grade_csv.preview_import(staff, assignment=assignment, path=path)
    notes = {line.username: line.note for line in preview.changes}
    assert notes[replaced.person.username] == "Applies to version 1; version 2 has since been submitted."
    assert notes[absent.person.username] == "Version 1 has since been submitted."
    late = next(line for line in preview.changes if not line.note)
    assert late.student is not None
    await save_grade_draft(graders.second, assignment=assignment, row=late.student, points=100, feedback="")
    ((name, reason),) = await grade_csv.import_grades(staff, preview=preview)
    assert (name, "Someone else" in reason) == (late.name, True), "a conflict must be reported as a failure"
    rows = (await load_grading_list(staff, assignment=assignment)).rows
    assert {row.username for row in rows if row.is_outdated} == set(graders.submitted_files)


@async_test
async def test_csv_export_and_import_with_preview(graders: GradingFixture, tmp_path: Path) -> None:
    staff, assignment = graders.staff, graders.assignment
    await graders.draft("long", 500)
    path = await grade_csv.export_grades(staff, assignment=assignment, path=tmp_path / "grades.csv")
    rows = read_csv(path)
    by_username = {row["username"]: row for row in rows}
    assert by_username["long"]["points"] == "5"
    assert by_username["long"]["feedback"] == "'-1 & so on"
    absent = next(row for row in rows if row["status"] == "missing")
    assert absent["points"] == "", "no grade is not 0"
    same = await grade_csv.preview_import(staff, assignment=assignment, path=path)
    assert {line.state for line in same.lines} == {ImportState.SAME}
    with pytest.raises(ValueError, match="could not convert"):
        float(by_username["long"]["grade_id"])  # A spreadsheet would round a numeric ID.

    def write(*changed: dict[str, str]) -> Path:
        with path.open("w", encoding="utf-8", newline="") as file:
            writer = csv.DictWriter(file, grade_csv.GRADE_HEADINGS, delimiter=";")
            writer.writeheader()
            writer.writerows(changed)
        return path

    write(
        by_username["long"] | {"points": "6,5"},
        by_username["nul"] | {"points": "21"},
        absent | {"name": "Somebody Else", "points": "3"},
        absent | {"username": "nobody", "points": "3"},
    )
    preview = await grade_csv.preview_import(staff, assignment=assignment, path=path)
    assert [line.state for line in preview.lines] == [
        ImportState.CHANGE,
        ImportState.REJECTED,
        ImportState.REJECTED,
        ImportState.REJECTED,
    ]
    (change,) = preview.changes
    assert (change.before.points, change.after.points) == (500, 650)
    assert await grade_csv.import_grades(staff, preview=preview) == ()
    row = (await graders.rows())["long"]
    assert row.saved_grade is not None
    assert (row.saved_grade.points, row.saved_grade.feedback) == (650, "-1 & so on")

    stale = await grade_csv.preview_import(
        staff, assignment=assignment, path=write(by_username["long"] | {"points": "1"})
    )
    assert [line.state for line in stale.lines] == [ImportState.STALE]
    first_version = by_username["long"] | {"points": "1", "grade_id": str(row.grade)}
    exact = await grade_csv.preview_import(staff, assignment=assignment, path=write(first_version))
    assert [line.state for line in exact.lines] == [ImportState.CHANGE]
    blank = by_username["long"] | {"points": "", "feedback": ""}
    unchanged = await grade_csv.preview_import(staff, assignment=assignment, path=write(blank))
    assert [line.state for line in unchanged.lines] == [ImportState.SAME]
    twice = await grade_csv.preview_import(staff, assignment=assignment, path=write(blank, blank))
    assert {line.state for line in twice.lines} == {ImportState.REJECTED}
    path.write_text('username,points\n"long,3\n', encoding="utf-8")
    with pytest.raises(InvalidFileError):
        await grade_csv.preview_import(staff, assignment=assignment, path=path)

    book = await load_gradebook(staff, course=graders.classroom.course)
    out = read_csv(await export_gradebook(book, tmp_path / "book.csv"))
    (cell,) = [
        value for line in out if line["username"] == "long" for value in line.values() if value == "6.5"
    ]
    assert cell
    assert list(out[0])[:2] == ["username", "name"]


@async_test
async def test_last_of_concurrent_drafts_by_one_grader_wins(graders: GradingFixture) -> None:
    staff, assignment = graders.staff, graders.assignment
    for scores in ((1, 2), (3, 2)):  # In the second round, the last draft equals the saved grade.
        row = (await graders.rows())["long"]
        drafts = (
            save_grade_draft(staff, assignment=assignment, row=row, points=n, feedback="") for n in scores
        )
        await asyncio.gather(*drafts)
        assert await find_grade_conflict(staff, assignment=assignment, student=row.student) is None
        assert (await graders.rows())["long"].saved_grade == GradeContent(2)


@async_test
async def test_edit_made_while_a_save_is_queued_stays_as_local_draft(graders: GradingFixture) -> None:
    staff, assignment = graders.staff, graders.assignment
    row = (await graders.rows())["nul"]
    async with staff.feature_state(GradeLocks)[assignment, row.student]:
        save_task = asyncio.create_task(
            save_grade_draft(staff, assignment=assignment, row=row, points=1, feedback="")
        )
        await graders.rows()
        await save_grade_form(
            staff,
            assignment=assignment,
            student=row.student,
            content=GradeContent(2),
            base_grade=row.grade,
        )
    await save_task
    row = (await graders.rows())["nul"]
    assert (row.saved_grade, row.autosaved) == (GradeContent(1), GradeContent(2))


@async_test
async def test_exempt_student_is_neither_missing_nor_counted(graders: GradingFixture, tmp_path: Path) -> None:
    staff, assignment, student = graders.staff, graders.assignment, graders.classroom.students[0]
    student_ids = (student.person.number,)
    await extensions.set_exemption(
        staff, assignment=assignment, students=student_ids, exempt=True, reason="ill"
    )
    username = student.person.username
    row = (await graders.rows())[username]
    assert row.exempt
    path = await grade_csv.export_grades(staff, assignment=assignment, path=tmp_path / "grades.csv")
    (line,) = [line for line in read_csv(path) if line["username"] == username]
    assert (line["points"], line["status"]) == ("EX", "exempt")
    same = await grade_csv.preview_import(staff, assignment=assignment, path=path)
    assert {line.state for line in same.lines} == {ImportState.SAME}, "EX must not be imported as a grade"
    book = await load_gradebook(staff, course=graders.classroom.course)
    out = read_csv(await export_gradebook(book, tmp_path / "book.csv"))
    assert "EX" in next(line for line in out if line["username"] == username).values()
    await graders.draft(username, 300)
    preview = await preview_release(staff, assignment=assignment)
    (withheld,) = [line for line in preview.lines if line.row.student == student_ids[0]]
    assert (withheld.will_release, withheld.reason) == (False, "exempt")
    await extensions.set_exemption(
        staff, assignment=assignment, students=student_ids, exempt=False, reason=""
    )
    assert not (await graders.rows())[username].exempt


@async_test
async def test_unwritable_download_folder_is_reported(graders: GradingFixture, tmp_path: Path) -> None:
    blocked = tmp_path / "a file"
    blocked.write_bytes(b"")
    with pytest.raises(FileWriteError) as failed:
        await bulk_download.download_submissions(graders.staff, assignment=graders.assignment, folder=blocked)
    assert failed.value.hint

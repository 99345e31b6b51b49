"""A class's work goes to a folder and comes back annotated; comments, grades as CSV, two graders at once."""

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
from lms_desktop.client.errors import BadFile, BadInput, CannotOpen, DocumentFailed, Refused
from lms_desktop.client.files.roster import NewPerson
from lms_desktop.client.grading import bank, bulk, grade_sheets, gradebook, grading, returns
from lms_desktop.client.grading.drafts import keep_draft
from lms_desktop.client.grading.grade_sheets import ImportState
from lms_desktop.client.grading.returns import ReturnState
from lms_desktop.client.people import people
from lms_desktop.client.sealed import GradeContent
from lms_desktop.client.session import Role, School, Session
from lms_desktop.client.work.assignment import assignment_page
from tests.client import pdfs
from tests.disk_scan import found, samples
from tests.e2e.lab import (
    Classroom,
    classroom_template,
    copy_classroom,
    hand_in,
    new_assignment,
    only_file,
    sign_in,
)
from tests.templates import Templates

NAMES = (("nul", '=cmd|"/c calc"!A0 <b>&: .'), ("long", "名" * 200))


@dataclass
class Marking:
    """A course of three: the two with odd names handed in; two members of staff."""

    room: Classroom
    second: Session
    students: list[Session]
    work: dict[str, Path]
    assignment: int

    @property
    def staff(self) -> Session:
        return self.room.instructor

    async def rows(self, session: Session | None = None) -> dict[str, grading.StudentRow]:
        """The room's rows by login."""
        found = await grading.grading_room(session or self.staff, assignment=self.assignment)
        return {row.login: row for row in found.rows}

    async def draft(self, login: str, points: int, session: Session | None = None) -> None:
        row = (await self.rows(session))[login]
        await grading.save_draft(
            session or self.staff, assignment=self.assignment, row=row, points=points, feedback="-1 & so on"
        )


async def _submit_work(room: Classroom) -> None:
    new = [NewPerson(login, name) for login, name in NAMES]
    new.append(NewPerson("second", "Sam Second", Role.INSTRUCTOR))
    slips = [await people.add_person(room.admin, person=person) for person in new]
    *students, second = [await room.school.first_sign_in(room.school.seats[0], slip) for slip in slips]
    numbers = tuple(student.person.number for student in students)
    await course.enrol(room.instructor, course=room.course, students=numbers)
    both = (room.instructor.person.number, second.person.number)
    await staff_api.set_staff(room.instructor, course=room.course, people=both)
    for number, student in enumerate(students):
        await hand_in(
            student, room.assignment, pdfs.unlike_any_other(room.school.folder, f"w{number}.pdf", number)
        )


@pytest.fixture
def marking(templates: Templates) -> Iterator[Marking]:
    with copy_classroom(templates, classroom_template("marking", prepare=_submit_work)) as room:
        work = {login: room.school.folder / f"w{number}.pdf" for number, (login, _) in enumerate(NAMES)}
        second, *students = (asyncio.run(sign_in(room.school, login)) for login in ("second", *work))
        yield Marking(room, second, students, work, room.assignment)


def lines(path: Path) -> list[dict[str, str]]:
    return list(csv.DictReader(io.StringIO(path.read_text(encoding="utf-8-sig"), newline="")))


def names(folder: Path) -> list[str]:
    return sorted(path.name for path in folder.iterdir())


def test_work_comes_to_a_folder_with_an_index_and_goes_on_where_it_was(
    marking: Marking, tmp_path: Path
) -> None:
    async def run() -> None:
        steps: list[bulk.BulkStep] = []
        first = await bulk.download_work(
            marking.staff, assignment=marking.assignment, folder=tmp_path, on_step=steps.append
        )
        assert (first.written, first.kept, first.missing, first.failed) == (2, 0, 1, ())
        assert [step.done for step in steps] == [1, 2]
        index = {line["login"]: line for line in lines(first.folder / bulk.INDEX)}
        for login, path in marking.work.items():
            line = index[login]
            copy = first.folder / line["file"]
            assert copy.name == path.name
            assert copy.read_bytes() == path.read_bytes()
            assert line["sha256"] == hashlib.sha256(path.read_bytes()).hexdigest()
            assert f"({login}) - v1 - " in copy.parent.name
            assert line["handed_in"] < line["due"]
            assert len(copy.parent.name.encode()) < 120
        assert index["nul"]["name"].startswith("'=cmd"), "a spreadsheet must not compute it"
        missing = next(line for line in index.values() if line["status"] == "missing")
        assert missing["file"] == missing["sha256"] == ""
        assert names(tmp_path) == [first.folder.name]

        damaged, cut_off = (first.folder / index[login]["file"] for login in marking.work)
        damaged.write_bytes(damaged.read_bytes()[:-100])
        cut_off.unlink()
        cut_off.with_name(cut_off.name + ".part").write_bytes(b"half")
        again = await bulk.download_work(marking.staff, assignment=marking.assignment, folder=tmp_path)
        assert again.folder == first.folder
        assert (again.written, again.kept) == (2, 0)
        third = await bulk.download_work(marking.staff, assignment=marking.assignment, folder=tmp_path)
        assert (third.written, third.kept) == (0, 2)
        assert len(names(first.folder)) == 3
        annotated = damaged.read_bytes() + b"% well done\nstartxref\n0\n%%EOF\n"
        damaged.write_bytes(annotated)
        fourth = await bulk.download_work(marking.staff, assignment=marking.assignment, folder=tmp_path)
        assert (fourth.written, fourth.kept, fourth.changed) == (0, 2, 1)
        assert damaged.read_bytes() == annotated, "what an instructor wrote on it is not lost"

    asyncio.run(run())


def test_a_download_stays_in_its_folder_and_out_of_those_of_others(marking: Marking, tmp_path: Path) -> None:
    async def run() -> None:
        name = (
            await bulk.download_work(marking.staff, assignment=marking.assignment, folder=tmp_path)
        ).folder
        other, outside = tmp_path / "other", tmp_path / "outside"
        other.mkdir()
        outside.mkdir()
        try:
            (other / name.name).symlink_to(outside, target_is_directory=True)
        except OSError:
            (other / name.name).mkdir()  # a folder of that name which is somebody's own
        done = await bulk.download_work(marking.staff, assignment=marking.assignment, folder=other)
        assert done.folder == other / f"{name.name} (2)"
        assert not list(outside.iterdir())
        victim = tmp_path / "victim"
        victim.write_bytes(b"mine")
        work, *_rest = done.folder.glob("*/*.pdf")
        work.unlink()
        try:
            work.symlink_to(victim)
            work.with_name(work.name + ".part").symlink_to(victim)
        except OSError:
            return
        await bulk.download_work(marking.staff, assignment=marking.assignment, folder=other)
        assert victim.read_bytes() == b"mine"
        assert not work.is_symlink()
        shutil.rmtree(work.parent)
        work.parent.symlink_to(outside, target_is_directory=True)
        with pytest.raises(DocumentFailed, match="link to another place"):
            await bulk.download_work(marking.staff, assignment=marking.assignment, folder=other)
        assert not list(outside.iterdir())

    asyncio.run(run())


def test_a_cancelled_download_leaves_whole_files_only(marking: Marking, tmp_path: Path) -> None:
    async def run() -> None:
        arrived = asyncio.Event()
        task = asyncio.create_task(
            bulk.download_work(
                marking.staff,
                assignment=marking.assignment,
                folder=tmp_path,
                on_step=lambda _step: arrived.set(),
            )
        )
        await arrived.wait()
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        (name,) = names(tmp_path)
        folder = tmp_path / name
        wholes = {path.read_bytes() for path in marking.work.values()}
        assert all(path.read_bytes() in wholes for path in folder.glob("*/*"))
        done = await bulk.download_work(marking.staff, assignment=marking.assignment, folder=tmp_path)
        assert done.written + done.kept == 2

    asyncio.run(run())


def test_annotated_work_goes_back_with_the_release_and_not_before(marking: Marking, tmp_path: Path) -> None:
    async def run() -> None:
        staff, student = marking.staff, marking.students[0]
        rows = await marking.rows()
        annotated = pdfs.unlike_any_other(tmp_path, "annotated.pdf", 77).read_bytes()
        path = tmp_path / "back.zip"
        with zipfile.ZipFile(path, "w") as archive:
            archive.writestr(f"{bulk.folder_name(rows['nul'], rows['nul'].versions[0])}/w0.pdf", annotated)
            archive.write(marking.work["long"], "x (long) - v1 - on time.pdf")
            archive.writestr("../../(nul).pdf", annotated)
            archive.writestr("notes.pdf", annotated)
            archive.writestr("(second).txt", b"staff are no students")
        preview = await returns.preview_returns(staff, assignment=marking.assignment, path=path)
        states = {line.name.rsplit("/", 1)[-1]: line.state for line in preview.lines}
        assert sorted(states.values()) == sorted(
            [
                ReturnState.MATCHED,  # the file that climbs cannot be meant
                ReturnState.UNCHANGED,
                ReturnState.UNUSABLE,
                ReturnState.UNMATCHED,
                ReturnState.UNMATCHED,
            ]
        )
        await preview.close()
        assert not preview.folder.exists()

        with zipfile.ZipFile(path, "w") as archive:
            archive.writestr(f"{bulk.folder_name(rows['nul'], rows['nul'].versions[0])}/w0.pdf", annotated)
        preview = await returns.preview_returns(staff, assignment=marking.assignment, path=path)
        assert [line.state for line in preview.lines] == [ReturnState.MATCHED]
        assert (await marking.rows())["nul"].value is None, "nothing is done before a yes"
        await preview.close()
        await marking.draft("nul", 900)
        preview = await returns.preview_returns(staff, assignment=marking.assignment, path=path)
        done = await returns.return_all(staff, preview=preview)
        await preview.close()
        assert (done.returned, done.failed) == (1, ())
        row = (await marking.rows(marking.second))["nul"]
        assert row.written is not None
        assert (row.written.points, row.written.feedback) == (900, "-1 & so on")
        assert row.written.returned is not None
        assert await only_file(await returns.open_returned(marking.second, row.written.returned)) == annotated

        page = await assignment_page(student, assignment=marking.assignment)
        assert page.grade is None
        assert not found(marking.room.school.folder, samples("annotated", annotated[5_000:295_000]))
        again = await returns.preview_returns(staff, assignment=marking.assignment, path=path)
        assert [line.state for line in again.lines] == [ReturnState.UNCHANGED]
        await again.close()

        await grading.release(
            staff, preview=await grading.release_preview(staff, assignment=marking.assignment)
        )
        page = await assignment_page(student, assignment=marking.assignment)
        assert page.grade is not None
        assert page.grade.content.returned is not None
        assert await only_file(await returns.open_returned(student, page.grade.content.returned)) == annotated
        (line,) = [one for one in await gradebook.my_grades(student) if one.assignment == marking.assignment]
        assert line.content.returned == page.grade.content.returned

    asyncio.run(run())


def test_an_annotated_copy_beside_its_original_is_the_one_that_goes_back(
    marking: Marking, tmp_path: Path
) -> None:
    async def run() -> None:
        staff, of = marking.staff, marking.assignment
        folder = (await bulk.download_work(staff, assignment=of, folder=tmp_path)).folder
        (original,) = folder.glob("*(long)*/*.pdf")
        copy = pdfs.unlike_any_other(original.parent, "annotated.pdf", 78)
        original.with_suffix(".xopp").write_bytes(b"what the annotator keeps for itself")
        preview = await returns.preview_returns(staff, assignment=of, path=folder)
        states = {PurePath(line.name).name: line.state for line in preview.lines if "(long)" in line.name}
        assert states == {
            copy.name: ReturnState.MATCHED,
            original.name: ReturnState.UNCHANGED,
            original.with_suffix(".xopp").name: ReturnState.UNUSABLE,
        }
        await preview.close()

    asyncio.run(run())


def test_a_bad_pdf_and_files_for_two_versions_are_not_returned(marking: Marking, tmp_path: Path) -> None:
    async def run() -> None:
        folder, of, student = tmp_path / "back", await new_assignment(marking.room), marking.students[0]
        for number in range(2):
            await hand_in(student, of, pdfs.unlike_any_other(tmp_path, "work.pdf", 60 + number))
        folder.mkdir()
        pdfs.truncated(folder).rename(folder / "long.pdf")
        pdfs.sample(folder, "(nul) - v1 - a.pdf")
        pdfs.unlike_any_other(folder, "(nul) - v2 - b.pdf", 5)
        pdfs.unlike_any_other(folder, "(mia) - v9 - on time.pdf", 6)
        (folder / "work.pdf").unlink(missing_ok=True)
        preview = await returns.preview_returns(marking.staff, assignment=of, path=folder)
        states = {line.name: line.state for line in preview.lines}
        assert states["long.pdf"] is ReturnState.UNUSABLE
        assert states["(nul) - v1 - a.pdf"] is states["(nul) - v2 - b.pdf"] is ReturnState.AMBIGUOUS
        assert preview.matched == ()
        await preview.close()
        (folder / "(nul) - v1 - a.pdf").rename(folder / "(nul) - v2 - a.pdf")
        preview = await returns.preview_returns(marking.staff, assignment=of, path=folder)
        ((whose, files),) = preview.students
        assert (whose.login, [each.file.name for each in files]) == (
            "nul",
            ["(nul) - v2 - a.pdf", "(nul) - v2 - b.pdf"],
        )
        await preview.close()
        with pytest.raises(BadFile):
            await returns.preview_returns(
                marking.staff, assignment=marking.assignment, path=folder / "long.pdf"
            )

    asyncio.run(run())


def test_comments_are_shared_by_the_staff_and_by_nobody_else(marking: Marking) -> None:
    async def run() -> None:
        staff, of = marking.staff, marking.room.course
        made = await bank.keep_comment(staff, course=of, text="  Units are missing.  ", points=-50)
        await bank.keep_comment(staff, course=of, text="Well argued")
        comments = await bank.bank(marking.second, course=of)
        assert [(one.text, one.points) for one in comments] == [
            ("Units are missing.", -50),
            ("Well argued", None),
        ]
        assert [one.text for one in bank.found(comments, "missing UNITS")] == ["Units are missing."]
        await bank.keep_comment(marking.second, course=of, text="No units", points=-25, replaces=made.made)
        comments = await bank.bank(staff, course=of)
        assert [one.text for one in comments] == ["No units", "Well argued"]
        await bank.drop_comment(staff, comment=comments[0].comment)
        assert [one.text for one in await bank.bank(staff, course=of)] == ["Well argued"]
        with pytest.raises(BadInput):
            await bank.keep_comment(staff, course=of, text=" ")
        with pytest.raises(Refused):
            await bank.keep_comment(marking.students[0], course=of, text="mine")
        with pytest.raises(CannotOpen):
            await marking.students[0].opener.course_key(of, 1)

    asyncio.run(run())


def test_two_who_grade_at_once_are_told_and_one_decides(marking: Marking) -> None:
    async def run() -> None:
        first, second, of = marking.staff, marking.second, marking.assignment
        seen_by_first = (await marking.rows(first))["long"]
        seen_by_second = (await marking.rows(second))["long"]
        await grading.save_draft(first, row=seen_by_first, points=700, feedback="mine", assignment=of)
        await grading.save_draft(second, row=seen_by_second, points=800, feedback="other", assignment=of)
        student = seen_by_first.student
        assert await grading.clash(first, student=student, assignment=of) is None
        clash = await grading.clash(second, student=student, assignment=of)
        assert clash is not None
        assert (clash.theirs.points, clash.mine.points) == (700, 800)
        row = (await marking.rows(first))["long"]
        await grading.save_draft(first, row=row, points=750, feedback="mine, typed on", assignment=of)
        clash = await grading.clash(second, student=student, assignment=of)
        assert clash is not None, "the first has not seen it, and decides nothing by typing on"
        assert (clash.theirs.points, clash.mine.points) == (750, 800)
        row = (await marking.rows(second))["long"]
        assert row.colleagues is not None
        assert row.colleagues.author_name == first.person.name
        await grading.settle(second, row=row, clash=clash, mine=True, assignment=of)
        assert await grading.clash(second, student=student, assignment=of) is None
        row = (await marking.rows(first))["long"]
        assert row.written is not None
        assert row.written.points == 800

    asyncio.run(run())


def test_what_was_left_on_a_computer_does_not_cover_what_was_written_since(marking: Marking) -> None:
    async def run() -> None:
        first, second, of = marking.staff, marking.second, await new_assignment(marking.room)

        async def row(login: str) -> grading.StudentRow:
            found = (await grading.grading_room(first, assignment=of)).rows
            return next(row for row in found if row.login == login)

        for login in ("nul", "long"):  # typed here, when the app died
            student = (await row(login)).student
            typed = GradeContent(800, "an old thought")
            await keep_draft(first, assignment=of, student=student, content=typed, seen=None)
            assert (await row(login)).value == GradeContent(800, "an old thought")
        await grading.save_draft(second, assignment=of, row=await row("nul"), points=600, feedback="")
        other_seat = Session(
            first.link,
            School(first.cluster_id, first.school, first.zone),
            first.person,
            first.keys,
            marking.room.school.folder / "another seat",
        )
        await grading.save_draft(other_seat, assignment=of, row=await row("long"), points=700, feedback="")

        colleagues, own = await row("nul"), await row("long")
        assert [one.value and one.value.points for one in (colleagues, own)] == [600, 700]
        assert not any(one.unsaved for one in (colleagues, own)), "going past them would write it over that"
        clash = await grading.clash(first, assignment=of, student=colleagues.student)
        assert clash is not None, "nor is it lost"
        assert (clash.theirs.points, clash.mine.feedback) == (600, "an old thought")
        assert await grading.clash(first, assignment=of, student=own.student) is None
        await grading.settle(first, assignment=of, row=colleagues, clash=clash, mine=False)
        assert await grading.clash(first, assignment=of, student=colleagues.student) is None

    asyncio.run(run())


def test_a_grade_from_a_file_is_for_the_work_that_the_file_was_made_of(
    marking: Marking, tmp_path: Path
) -> None:
    async def run() -> None:
        staff, of = marking.staff, await new_assignment(marking.room)
        replaced, absent = marking.students
        await hand_in(replaced, of, pdfs.unlike_any_other(tmp_path, "first.pdf", 50))
        path = await grade_sheets.save_list(staff, assignment=of, path=tmp_path / "grades.csv")
        for student in marking.students:
            work = f"{student.person.login}.pdf"
            await hand_in(student, of, pdfs.unlike_any_other(tmp_path, work, student.person.number))
        marked = [line | {"points": "0" if line["status"] == "missing" else "9"} for line in lines(path)]
        with path.open("w", encoding="utf-8", newline="") as file:
            writer = csv.DictWriter(file, grade_sheets.LIST_HEADINGS)
            writer.writeheader()
            writer.writerows(marked)

        preview = await grade_sheets.preview_import(staff, assignment=of, path=path)
        notes = {line.login: line.note for line in preview.changes}
        assert notes[replaced.person.login] == "For version 1; version 2 has come since."
        assert notes[absent.person.login] == "Handed in since: version 1."
        late = next(line for line in preview.changes if not line.note)
        assert late.student is not None
        await grading.save_draft(marking.second, assignment=of, row=late.student, points=100, feedback="")
        ((name, why),) = await grade_sheets.import_grades(staff, preview=preview)
        assert (name, "colleague" in why) == (late.name, True), "what lies beside is not told as written"
        rows = (await grading.grading_room(staff, assignment=of)).rows
        assert {row.login for row in rows if row.outdated} == set(marking.work)

    asyncio.run(run())


def test_grades_go_out_as_csv_and_come_in_with_a_difference_first(marking: Marking, tmp_path: Path) -> None:
    async def run() -> None:
        staff, of = marking.staff, marking.assignment
        await marking.draft("long", 500)
        path = await grade_sheets.save_list(staff, assignment=of, path=tmp_path / "grades.csv")
        rows = lines(path)
        by_login = {row["login"]: row for row in rows}
        assert by_login["long"]["points"] == "5"
        assert by_login["long"]["feedback"] == "'-1 & so on"
        absent = next(row for row in rows if row["status"] == "missing")
        assert absent["points"] == "", "no grade is not 0"
        same = await grade_sheets.preview_import(staff, assignment=of, path=path)
        assert {line.state for line in same.lines} == {ImportState.SAME}
        with pytest.raises(ValueError, match="could not convert"):
            float(by_login["long"]["grade_id"])  # what is a number loses its last digits in a spreadsheet

        def write(*changed: dict[str, str]) -> Path:
            with path.open("w", encoding="utf-8", newline="") as file:
                writer = csv.DictWriter(file, grade_sheets.LIST_HEADINGS, delimiter=";")
                writer.writeheader()
                writer.writerows(changed)
            return path

        write(
            by_login["long"] | {"points": "6,5"},
            by_login["nul"] | {"points": "21"},
            absent | {"name": "Somebody Else", "points": "3"},
            absent | {"login": "nobody", "points": "3"},
        )
        preview = await grade_sheets.preview_import(staff, assignment=of, path=path)
        assert [line.state for line in preview.lines] == [
            ImportState.CHANGE,
            ImportState.REFUSED,
            ImportState.REFUSED,
            ImportState.REFUSED,
        ]
        (change,) = preview.changes
        assert (change.before.points, change.after.points) == (500, 650)
        assert await grade_sheets.import_grades(staff, preview=preview) == ()
        row = (await marking.rows())["long"]
        assert row.written is not None
        assert (row.written.points, row.written.feedback) == (650, "-1 & so on")

        stale = await grade_sheets.preview_import(
            staff, assignment=of, path=write(by_login["long"] | {"points": "1"})
        )
        assert [line.state for line in stale.lines] == [ImportState.STALE]
        first_version = by_login["long"] | {"points": "1", "grade_id": str(row.grade)}
        exact = await grade_sheets.preview_import(staff, assignment=of, path=write(first_version))
        assert [line.state for line in exact.lines] == [ImportState.CHANGE]
        blank = by_login["long"] | {"points": "", "feedback": ""}
        kept = await grade_sheets.preview_import(staff, assignment=of, path=write(blank))
        assert [line.state for line in kept.lines] == [ImportState.SAME]
        twice = await grade_sheets.preview_import(staff, assignment=of, path=write(blank, blank))
        assert {line.state for line in twice.lines} == {ImportState.REFUSED}
        path.write_text("who,points\nlong,3\n", encoding="utf-8")
        with pytest.raises(BadFile):
            await grade_sheets.preview_import(staff, assignment=of, path=path)

        book = await gradebook.gradebook(staff, course=marking.room.course)
        out = lines(await grade_sheets.save_gradebook(book, tmp_path / "book.csv"))
        (cell,) = [
            value for line in out if line["login"] == "long" for value in line.values() if value == "6.5"
        ]
        assert cell
        assert list(out[0])[:2] == ["login", "name"]

    asyncio.run(run())


def test_of_drafts_that_one_person_sends_at_once_the_last_counts(marking: Marking) -> None:
    async def run() -> None:
        staff, of = marking.staff, marking.assignment
        for at_once in ((1, 2), (3, 2)):  # the second time the last is what the row says already
            row = (await marking.rows())["long"]
            drafts = (
                grading.save_draft(staff, assignment=of, row=row, points=n, feedback="") for n in at_once
            )
            await asyncio.gather(*drafts)
            assert await grading.clash(staff, assignment=of, student=row.student) is None
            assert (await marking.rows())["long"].written == GradeContent(2)

    asyncio.run(run())


def test_what_is_typed_while_a_draft_waits_its_turn_stays_on_this_computer(marking: Marking) -> None:
    async def run() -> None:
        staff, of = marking.staff, marking.assignment
        row = (await marking.rows())["nul"]
        async with staff.grading[of, row.student]:
            waits = asyncio.create_task(
                grading.save_draft(staff, assignment=of, row=row, points=1, feedback="")
            )
            await marking.rows()
            await keep_draft(
                staff, assignment=of, student=row.student, content=GradeContent(2), seen=row.grade
            )
        await waits
        row = (await marking.rows())["nul"]
        assert (row.written, row.local) == (GradeContent(1), GradeContent(2))

    asyncio.run(run())


def test_an_excused_student_is_neither_missing_nor_counted(marking: Marking, tmp_path: Path) -> None:
    async def run() -> None:
        staff, of, student = marking.staff, marking.assignment, marking.room.students[0]
        who = (student.person.number,)
        await extensions.excuse(staff, assignment=of, students=who, excused=True, reason="ill")
        login = student.person.login
        row = (await marking.rows())[login]
        assert row.excused
        path = await grade_sheets.save_list(staff, assignment=of, path=tmp_path / "grades.csv")
        (line,) = [line for line in lines(path) if line["login"] == login]
        assert (line["points"], line["status"]) == ("EX", "excused")
        same = await grade_sheets.preview_import(staff, assignment=of, path=path)
        assert {line.state for line in same.lines} == {ImportState.SAME}, "EX is no grade to be written"
        book = await gradebook.gradebook(staff, course=marking.room.course)
        out = lines(await grade_sheets.save_gradebook(book, tmp_path / "book.csv"))
        assert "EX" in next(line for line in out if line["login"] == login).values()
        await marking.draft(login, 300)
        preview = await grading.release_preview(staff, assignment=of)
        (held,) = [line for line in preview.lines if line.row.student == who[0]]
        assert (held.will_see, held.reason) == (False, "excused")
        await extensions.excuse(staff, assignment=of, students=who, excused=False, reason="")
        assert not (await marking.rows())[login].excused

    asyncio.run(run())


def test_a_folder_that_takes_nothing_says_so(marking: Marking, tmp_path: Path) -> None:
    blocked = tmp_path / "a file"
    blocked.write_bytes(b"")
    with pytest.raises(DocumentFailed) as failed:
        asyncio.run(bulk.download_work(marking.staff, assignment=marking.assignment, folder=blocked))
    assert failed.value.next_step

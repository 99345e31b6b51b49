"""What instructors do in the first weeks of a course, on real nodes, as everyone concerned then sees it."""

import asyncio
import csv
import re
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from unittest.mock import AsyncMock

import pytest
from msgspec.structs import replace

from lms_desktop.client.courses import announcements, course, extensions, staff, versions
from lms_desktop.client.courses import copy as course_copy
from lms_desktop.client.courses import roll as lists
from lms_desktop.client.courses.overrides import overrides
from lms_desktop.client.courses.roll import HandInState
from lms_desktop.client.errors import BadInput, CannotOpen, Overtaken, Refused
from lms_desktop.client.files.roster import NewPerson
from lms_desktop.client.grading import bank, grading
from lms_desktop.client.grading.rewrap import Rewrapper
from lms_desktop.client.home import inbox, today
from lms_desktop.client.people import erasing, people
from lms_desktop.client.session import Role, Session
from lms_desktop.client.work.assignment import assignment_page
from lms_desktop.protocol.local import GetCommand
from lms_desktop.school import limits
from lms_desktop.school.announcements import Announcement
from lms_desktop.school.assignments import Assignment
from lms_desktop.school.courses import Course
from lms_desktop.school.materials import Material
from lms_desktop.school.submissions import Submission
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.keyring import RecoveryKey
from lms_desktop.trust.wire import decode
from tests.client import pdfs
from tests.e2e.kit import recovery_key
from tests.e2e.lab import (
    DAY_MS,
    HOUR_MS,
    Classroom,
    classroom_template,
    copy_classroom,
    edit_from,
    eventually,
    hand_in,
    new_assignment,
    only_file,
    sign_in,
)
from tests.templates import Templates

NAMES = ("=HYPERLINK(1)", "محمد بن عبد الله", "<b>Zoë & Co</b>")
"""Names of students who never sign in: a formula, a script from right to left, markup."""


@dataclass
class Room:
    """A class of two, three more students who have not signed in, and a second instructor."""

    room: Classroom
    colleague: Session
    absent: tuple[int, ...]

    @property
    def everyone(self) -> tuple[int, ...]:
        """The numbers of all students."""
        return (*(one.person.number for one in self.room.students), *self.absent)


async def _add_people(room: Classroom) -> None:
    slip = await people.add_person(room.admin, person=NewPerson("nora", "Nora Lind", Role.INSTRUCTOR))
    await room.school.first_sign_in(room.school.seats[0], slip)
    for number, name in enumerate(NAMES):
        await people.add_person(room.admin, person=NewPerson(f"absent{number}", name))

    async def listed() -> tuple[int, ...] | None:
        found = await course.candidates(room.instructor, course=room.course)
        return tuple(one.person for one in found) if len(found) == len(NAMES) else None

    absent = await eventually(listed)
    await course.enrol(room.instructor, course=room.course, students=absent)


@pytest.fixture
def class_(templates: Templates) -> Iterator[Room]:
    """One machine with all of them."""
    with copy_classroom(templates, classroom_template("teaching", students=2, prepare=_add_people)) as room:
        numbers = {row.name: row.person for row in asyncio.run(people.people(room.admin))}
        yield Room(room, asyncio.run(sign_in(room.school, "nora")), tuple(numbers[name] for name in NAMES))


def test_many_are_extended_at_once_whoever_has_signed_in_and_the_list_is_safe_to_open(
    class_: Room, tmp_path: Path
) -> None:
    async def run() -> None:
        teacher, students = class_.room.instructor, class_.room.students
        assignment = await new_assignment(class_.room)
        due = (await lists.roll(teacher, assignment=assignment)).row.content.due + DAY_MS
        batch = await extensions.extend(
            teacher, assignment=assignment, students=class_.everyone, due_ms=due, reason="<i>The strike</i>"
        )
        assert (batch.done, batch.refused, batch.waiting) == (5, (), 0)
        for student in students:
            page = await assignment_page(student, assignment=assignment)
            assert (page.times.standing.due, page.extension_reason) == (due, "<i>The strike</i>")
        found = await lists.roll(teacher, assignment=assignment)
        assert {line.name for line in found.lines} >= set(NAMES)
        assert {line.due for line in found.lines} == {due}
        assert set(found.extensions.values()) == {"<i>The strike</i>"}
        assert all(found.state(line) is HandInState.MISSING for line in found.lines)

        path = await lists.save_roll(roll=found, lines=found.lines, destination=tmp_path / "missing.csv")
        with path.open(encoding="utf-8-sig", newline="") as file:
            saved = {row["name"]: row for row in csv.DictReader(file)}
        assert set(saved) >= {"'=HYPERLINK(1)", NAMES[1], NAMES[2]}
        assert saved[NAMES[1]]["state"] == "missing"

        back = await extensions.end_extension(teacher, assignment=assignment, students=class_.everyone[:1])
        assert back.done == 1
        page = await assignment_page(students[0], assignment=assignment)
        assert page.times.standing.due == due - DAY_MS
        for reason in ("r" * 300, "bell\u0007", "two\nlines"):
            with pytest.raises(BadInput):
                await extensions.extend(
                    teacher, assignment=assignment, students=class_.everyone, due_ms=due, reason=reason
                )
        with pytest.raises(BadInput, match="after the assignment's due time"):
            await extensions.extend(
                teacher, assignment=assignment, students=class_.everyone[:2], due_ms=1, reason=""
            )

    asyncio.run(run())


def test_a_closed_assignment_takes_work_only_from_who_is_extended_and_the_excused_are_not_missing(
    class_: Room, tmp_path: Path
) -> None:
    async def run() -> None:
        teacher, (first, second) = class_.room.instructor, class_.room.students
        assignment, file = await new_assignment(class_.room, due_in_ms=-HOUR_MS), pdfs.sample(tmp_path)
        await extensions.close_assignment(teacher, assignment=assignment)
        with pytest.raises(Refused):
            await hand_in(first, assignment, file)
        await extensions.extend(
            teacher,
            assignment=assignment,
            students=[first.person.number],
            due_ms=int(time.time() * 1000) + DAY_MS,
            reason="Reopened for you",
        )
        await hand_in(first, assignment, file)
        with pytest.raises(Refused):
            await hand_in(second, assignment, file)
        await extensions.excuse(
            teacher, assignment=assignment, students=[second.person.number], excused=True, reason="Ill"
        )

        async def states() -> dict[int, tuple[HandInState, str]]:
            found = await lists.roll(teacher, assignment=assignment)
            return {
                line.student: (found.state(line), found.excuses.get(line.student, "")) for line in found.lines
            }

        assert (await states())[first.person.number] == (HandInState.IN_TIME, "")
        assert (await states())[second.person.number] == (HandInState.EXCUSED, "Ill")
        assert (await states())[class_.absent[0]] == (HandInState.OVERDUE, "")
        assert assignment not in [item.assignment for item in (await today.student_today(second)).due]
        await extensions.excuse(
            teacher, assignment=assignment, students=[second.person.number], excused=False, reason=""
        )
        assert (await states())[second.person.number][0] is HandInState.OVERDUE
        await extensions.close_assignment(teacher, assignment=assignment, closed=False)
        await hand_in(second, assignment, file)
        assert (await states())[second.person.number][0] is HandInState.LATE

    asyncio.run(run())


def test_late_work_shows_no_extension_unless_the_assignment_may_be_closed(
    class_: Room, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def run() -> None:
        teacher, student = class_.room.instructor, class_.room.students[0]
        assignment = await new_assignment(class_.room, due_in_ms=-HOUR_MS)
        due_ms = int(time.time() * 1000) + DAY_MS
        await extensions.extend(
            teacher, assignment=assignment, students=[student.person.number], due_ms=due_ms, reason=""
        )

        async def shows(name: str) -> bool:
            item = await hand_in(student, assignment, pdfs.unlike_any_other(tmp_path, name, len(name)))
            assert item.index is not None
            raw = await student.link.call(GetCommand(item.index))
            assert raw is not None
            return decode(Submission, Envelope.parse(raw).body).permit is not None

        assert not await shows("a.pdf")
        status = replace(await student.status(), quorum=False)
        with monkeypatch.context() as cut_off:  # it cannot hear of a closing
            cut_off.setattr(student, "status", AsyncMock(return_value=status))
            assert await shows("bc.pdf")
        await extensions.close_assignment(teacher, assignment=assignment)
        assert await shows("def.pdf")

    asyncio.run(run())


def test_who_signs_in_for_the_first_time_gets_the_extension_that_waits_for_them(class_: Room) -> None:
    async def run() -> None:
        teacher, admin, absent = class_.room.instructor, class_.room.admin, class_.absent[-1]
        assignment = await new_assignment(class_.room)
        due = (await course.assignment_row(teacher, assignment)).content.due + DAY_MS
        await extensions.extend(
            teacher, assignment=assignment, students=[absent], due_ms=due, reason="Still ill"
        )
        row = next(one for one in await people.people(admin) if one.person == absent)
        slip = await people.invite_again(admin, person=row)
        student = await class_.room.school.first_sign_in(class_.room.school.seats[0], slip)
        assert not (await assignment_page(student, assignment=assignment)).times.extension()
        await Rewrapper(teacher).run()
        page = await assignment_page(student, assignment=assignment)
        assert (page.times.standing.due, page.extension_reason) == (due, "Still ill")

    asyncio.run(run())


def test_the_reason_of_an_extension_goes_with_what_is_erased_of_a_person_and_the_time_stays(
    class_: Room, tmp_path: Path
) -> None:
    async def run() -> None:
        teacher, admin, student = class_.room.instructor, class_.room.admin, class_.room.students[0]
        me, assignment = student.person.number, await new_assignment(class_.room)
        due = (await course.assignment_row(teacher, assignment)).content.due + DAY_MS
        for reason in ("A first reason", "A broken wrist"):
            await extensions.extend(teacher, assignment=assignment, students=[me], due_ms=due, reason=reason)
        await hand_in(student, assignment, pdfs.sample(tmp_path))
        content = await erasing.content(admin, person=me)
        assert await erasing.erase(admin, entries=content.own, reason="Asked for", person=me)
        await Rewrapper(teacher).run()
        page = await assignment_page(student, assignment=assignment)
        assert (page.times.standing.due, page.extension_reason) == (due, "")
        about = [one for one in (await overrides(teacher)).decisions if one.about == (assignment, me)]
        assert [one.content.extension_reason for one in about] == [""]

    asyncio.run(run())


def test_a_wrong_file_is_replaced_and_stays_reachable_and_who_read_it_has_not_read_the_new_one(
    class_: Room, tmp_path: Path
) -> None:
    async def run() -> None:
        teacher, student = class_.room.instructor, class_.room.students[0]
        wrong, right = pdfs.sample(tmp_path), pdfs.unlike_any_other(tmp_path, "right.pdf", 3)
        made = (
            await course.add_material(
                teacher, course=class_.room.course, content=Material("Notes"), paths=[wrong]
            )
        ).made
        await course.open_material(student, material=made)

        async def read() -> bool:
            line = next(
                line for line in await lists.readers(teacher, made) if line.person == student.person.number
            )
            return line.current

        await eventually(read)
        await course.edit_material(
            teacher, material=made, replaces=made, content=Material("Notes"), paths=[right]
        )
        assert not await read()
        newest, oldest = await versions.versions(student, Material, made)
        assert (newest.current, oldest.current, oldest.name) == (True, False, teacher.person.name)
        assert await only_file(versions.stored(student, oldest.content)) == wrong.read_bytes()
        page = await course.course_page(student, course=class_.room.course)
        card = next(item for item in page.materials if item.material == made)
        assert (card.read, card.revision) == (made, newest.revision)

    asyncio.run(run())


def test_announcements_reach_whom_they_are_for_and_tell_who_has_not_seen_them(
    class_: Room, tmp_path: Path
) -> None:
    async def run() -> None:
        room = class_.room
        teacher, (first, second) = room.instructor, room.students
        text = "<b>Room 12</b> — نراكم غدًا\nBring a pencil & paper."
        await announcements.publish(teacher, course=room.course, content=Announcement("Tomorrow", text))
        await announcements.publish(room.admin, course=0, content=Announcement("The school closes", ""))
        shown = (await today.student_today(first)).announcements
        assert {(one.content.title, one.new, one.course_title) for one in shown} == {
            ("Tomorrow", True, "Testing"),
            ("The school closes", True, ""),
        }
        (mine,) = [one for one in shown if one.course]
        assert mine.content.text == text
        await announcements.mark_seen(first, mine)

        async def seen() -> bool:
            (one,) = await announcements.announcements(teacher, room.course)
            return (one.readers, one.audience) == (1, 5)

        await eventually(seen)
        lines = await lists.readers(teacher, mine.announcement, "announcement")
        assert [line.person for line in lines if line.read is not None] == [first.person.number]
        path = await lists.save_readers(teacher, lines=lines, destination=tmp_path / "seen.csv")
        assert "'=HYPERLINK(1)" in path.read_text("utf-8-sig")
        await announcements.edit(
            teacher,
            announcement=mine.announcement,
            replaces=mine.revision,
            content=Announcement("Today", text),
        )
        (after,) = await announcements.announcements(second, room.course)
        assert (after.content.title, after.edited is None) == ("Today", False)
        await announcements.withdraw(teacher, announcement=mine.announcement)
        assert await announcements.announcements(second, room.course) == []
        (kept,) = await announcements.announcements(teacher, room.course)
        assert kept.withdrawn
        for author, where in ((first, room.course), (teacher, 0), (class_.colleague, room.course)):
            with pytest.raises(Refused):
                await announcements.publish(author, course=where, content=Announcement("Not mine to say", ""))
        for title in ("", "T" * 300, "a\u0007bell", "up\u202eside down"):
            with pytest.raises(BadInput):
                await announcements.publish(teacher, course=room.course, content=Announcement(title, ""))
        with pytest.raises(BadInput):
            await announcements.publish(
                teacher, course=room.course, content=Announcement("Long", "x" * (limits.ANNOUNCEMENT + 1))
            )

    asyncio.run(run())


async def points_of(session: Session, assignment: int) -> int | None:
    """The first student's points as somebody of the staff opens them."""
    row = (await grading.grading_room(session, assignment=assignment)).rows[0]
    return row.written.points if row.written is not None else None


def test_the_staff_changes_with_the_key_and_an_administrator_appoints_with_the_kit(class_: Room) -> None:
    async def run() -> None:
        room = class_.room
        teacher, colleague, assignment = room.instructor, class_.colleague, await new_assignment(class_.room)
        row = (await grading.grading_room(teacher, assignment=assignment)).rows[0]
        await grading.save_draft(teacher, assignment=assignment, row=row, points=700, feedback="")
        both = (teacher.person.number, colleague.person.number)
        offered = await staff.candidates(teacher, course=room.course)
        assert [one.login for one in offered] == [teacher.person.login, "nora", room.admin.person.login]
        assert [one.staff for one in offered] == [True, False, False]

        with pytest.raises(BadInput, match="Somebody"):
            await staff.set_staff(teacher, course=room.course, people=())
        await staff.set_staff(teacher, course=room.course, people=both)
        assert await points_of(colleague, assignment) == 700
        page = await course.course_page(room.students[0], course=room.course)
        assert set(page.teachers) == {teacher.person.name, colleague.person.name}

        await staff.set_staff(teacher, course=room.course, people=both[:1])
        with pytest.raises(Refused):
            await extensions.close_assignment(colleague, assignment=assignment)

        key = recovery_key(room.school.folder / "recovery-kit.pdf")
        groups = re.findall(r"[0-9A-Z]{5}", key)
        groups[3] = groups[3][:-1] + ("1" if groups[3].endswith("0") else "0")  # its check character
        with pytest.raises(BadInput, match="Group 4"):
            await staff.appoint_with_kit(
                room.admin, course=room.course, people=both[1:], recovery_key="-".join(groups)
            )
        other = RecoveryKey.generate().text
        with pytest.raises(BadInput, match="not the recovery key of"):
            await staff.appoint_with_kit(room.admin, course=room.course, people=both, recovery_key=other)
        await staff.appoint_with_kit(
            room.admin, course=room.course, people=both[1:], recovery_key=key.lower().replace("-", " ")
        )
        assert await points_of(colleague, assignment) == 700
        page = await course.course_page(teacher, course=room.course)
        assert page.teachers == (colleague.person.name,)
        await staff.set_staff(colleague, course=room.course, people=both)

        nora = next(one for one in await people.people(room.admin) if one.login == "nora")
        slip = await people.invite_again(room.admin, person=nora)
        anew = await room.school.first_sign_in(room.school.seats[0], slip)
        assert await points_of(anew, assignment) is None
        with pytest.raises(CannotOpen):
            await staff.set_staff(anew, course=room.course, people=both)
        found = {one.login: one.locked_out for one in await staff.candidates(teacher, course=room.course)}
        assert found == {teacher.person.login: False, "nora": True, room.admin.person.login: False}
        await staff.set_staff(teacher, course=room.course, people=both)
        assert await points_of(anew, assignment) == 700
        assert not any(one.locked_out for one in await staff.candidates(anew, course=room.course))

        await people.set_active(room.admin, person=anew.person.number, active=False)
        offered = await staff.candidates(teacher, course=room.course)
        assert [one.login for one in offered if one.switched_off] == ["nora"]
        kept = [one.person for one in offered if one.staff]  # who has left the school stands in nobody's way
        await staff.set_staff(teacher, course=room.course, people=(*kept, room.admin.person.number))

    asyncio.run(run())


def test_who_decides_from_what_a_colleague_has_changed_is_told_and_then_changes_that(class_: Room) -> None:
    async def run() -> None:
        teacher, colleague, of = class_.room.instructor, class_.colleague, class_.room.course
        both = (teacher.person.number, colleague.person.number)
        await staff.set_staff(teacher, course=of, people=both)
        assignment = await new_assignment(class_.room)
        cards = (await course.course_page(teacher, course=of)).assignments
        card = next(one for one in cards if one.assignment == assignment)

        async def told(who: Session) -> list[str]:
            return [one.title for one in await inbox.inbox(who) if one.kind is inbox.InboxKind.OVERTAKEN]

        later = card.content.due + DAY_MS
        await edit_from(colleague, card, card.content.title, later)
        with pytest.raises(Overtaken, match="Nora Lind changed this"):
            await edit_from(teacher, card, "Mended", card.content.due)
        row = await course.assignment_row(teacher, assignment)
        assert (row.content.title, row.content.due) == (card.content.title, later)
        assert await told(teacher) == [f"Your change does not count: “{card.content.title}”"]
        await edit_from(teacher, card, "Mended", card.content.due)
        row = await course.assignment_row(teacher, assignment)
        assert (row.content.title, row.content.due) == ("Mended", later), (
            "the colleague's due time was left as it was"
        )
        assert await told(teacher) == await told(colleague) == []

        student = class_.everyone[:1]
        decided = await asyncio.gather(
            *(
                extensions.extend(who, assignment=assignment, students=student, due_ms=due_ms, reason="")
                for who, due_ms in ((teacher, later + DAY_MS), (colleague, later + 2 * DAY_MS))
            )
        )
        assert sorted(one.done for one in decided) == [0, 1]
        ((name, why),) = (*decided[0].refused, *decided[1].refused)
        assert (name, "changed this meanwhile" in why) == (class_.room.students[0].person.name, True)

    asyncio.run(run())


def test_a_course_is_copied_by_reference_with_later_due_times_and_its_comment_bank(
    class_: Room, tmp_path: Path
) -> None:
    async def run() -> None:
        teacher, room = class_.room.instructor, class_.room
        source = (await course.create_course(teacher, Course("Biology", "B-1", ""))).made
        file = pdfs.unlike_any_other(tmp_path, "cells.pdf", 5)
        await course.add_material(teacher, course=source, content=Material("Cells"), paths=[file])
        due = int(time.time()) // 60 * 60_000 + DAY_MS
        await course.add_assignment(
            teacher,
            course=source,
            paths=[file],
            content=Assignment("Leaves", "Draw one.", None, due, teacher.zone, 500),
        )
        gone = await course.add_assignment(
            teacher, course=source, content=Assignment("Put away", "", None, due, teacher.zone, 500)
        )
        await course.archive_assignment(teacher, assignment=gone.made)
        await bank.keep_comment(teacher, course=source, text="Label the parts.", points=-50)
        await course.enrol(teacher, course=source, students=class_.everyone)

        plan = await course_copy.preview(teacher, course=source, days=182)
        assert [(one.content.title, one.was_due_ms) for one in plan.assignments] == [("Leaves", due)]
        made, batch = await course_copy.copy_course(
            teacher, plan=plan, content=Course("Biology again", "B-2", "")
        )
        assert (batch.refused, batch.waiting, len(batch.sent)) == ((), 0, 4)
        page = await course.course_page(teacher, course=made)
        assert (page.row.content, page.row.is_staff) == (Course("Biology again", "B-2", ""), True)
        assert [one for one in page.members if not one.staff] == []
        (material,) = page.materials
        assert material.content == plan.materials[0]
        opened = await course.open_material(teacher, material=material.material)
        assert await only_file(opened) == file.read_bytes()
        (card,) = page.assignments
        assert card.content == plan.assignments[0].content
        opened = await course.open_assignment(teacher, assignment=card.assignment)
        assert await only_file(opened) == file.read_bytes()
        (comment,) = await bank.bank(teacher, course=made)
        assert (comment.text, comment.points) == ("Label the parts.", -50)
        with pytest.raises(BadInput):
            await course_copy.copy_course(teacher, plan=plan, content=Course("bell\u0007", "B-3", ""))
        assert "B-3" not in [one.content.code for one in await course.courses(teacher)]
        assert room.course in [one.course for one in await course.courses(teacher)]

    asyncio.run(run())

"""Staff review and restore the commands that a recovery left out."""

import asyncio
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from lms_desktop.client.courses import announcements, course, drafts
from lms_desktop.client.courses.overrides import overrides
from lms_desktop.client.grading import grading, returns
from lms_desktop.client.machines import restarting
from lms_desktop.client.people import people
from lms_desktop.client.recovery import changes, restoring
from lms_desktop.client.sealed import BankComment, GradeContent, PostContent, QuestionContent
from lms_desktop.client.session import Session
from lms_desktop.demo.school import STUDENTS, DemoSchool, wait_for_voters
from lms_desktop.school.announcements import Announcement
from lms_desktop.school.courses import CourseEnrol, CourseUnenrol, MemberRow
from lms_desktop.school.drafts import DraftKeep
from lms_desktop.school.grades import CommentRow, GradeDraft
from lms_desktop.school.ledger import AuditRow, ContentRow, Filter, Purge
from lms_desktop.school.limits import NUMBER
from lms_desktop.school.materials import MaterialRow
from lms_desktop.school.orphans import IGNORED, RESTORABLE
from lms_desktop.school.questions import PostRow, QuestionRow
from lms_desktop.school.rulebook import KINDS
from tests.e2e.lab import WAIT_S, classroom, eventually, holds, only_file
from tests.orphans import ESSAY, MARKED, RECOVERED, Lost, grading_row, session_at, teach_a_day
from tests.templates import Templates

Recovered = tuple[DemoSchool, Lost]
ORPHANS = 18
MANUAL = [CourseUnenrol, CourseEnrol, GradeDraft]


@pytest.fixture
def recovered(templates: Templates) -> Iterator[Recovered]:
    with templates.copy(RECOVERED) as copy:
        yield copy


async def listed(staff: Session, count: int = ORPHANS) -> list[changes.LostChange]:
    async def complete() -> bool:
        return await changes.count(staff) == count

    await eventually(complete)
    return (await changes.load(staff)).own


async def restore_question(school: DemoSchool) -> None:
    student = await session_at(school, school.seats[-1], STUDENTS[0].login)
    assert await restoring.restore(student, await listed(student, 1)) == {}


async def assert_restored(school: DemoSchool, staff: Session, lost: Lost) -> None:
    """Check the whole day of `teach_a_day`; `staff` is signed in on the last node."""
    student = await session_at(school, school.seats[-1], STUDENTS[0].login)
    news = [row.content for row in await announcements.announcements(student, lost.course)]
    assert [item.text for item in news if item.title == "Trip"] == ["Tuesday"]
    (notes,) = await student.query(MaterialRow, "materials", lost.course, student.person.number)
    assert notes.content.files is not None
    assert holds(school.seats[-1], notes.content.files.manifest)
    assert [override.content.extension_reason for override in (await overrides(student)).decisions] == ["Ill"]

    row = await grading_row(staff, lost.assignment)
    assert len(row.versions) == 2
    (current,) = (version for version in row.versions if version.submission == row.submission)
    assert await only_file(await grading.open_work(staff, version=current)) == ESSAY
    (grade,) = await grading.grade_history(student, assignment=lost.assignment, student=row.student)
    assert (grade.value.points, grade.value.feedback) == (1750, "Well argued")
    assert grade.value.returned is not None
    assert await only_file(await returns.open_returned(student, grade.value.returned)) == MARKED

    (question,) = await student.query(QuestionRow, "my_questions", student.person.number)
    assert (await staff.opener.open_as_staff(question, QuestionContent)).text == "May I talk to you?"
    (reply,) = await student.query(PostRow, "posts", question.question)
    assert student.opener.open_as_student(reply, PostContent).text == "Come at noon."

    (comment,) = await staff.query(CommentRow, "bank", lost.new_course)
    assert (await staff.opener.open_as_staff(comment, BankComment)).text == "Bene"
    (exam,) = await drafts.drafts(staff, course=lost.new_course)
    assert exam.row.planned is not None
    saves = await staff.query(AuditRow, "audit", Filter(kinds=(DraftKeep.KIND, DraftKeep.KIND)), NUMBER, 9)
    assert [save.count for save in saves] == [1, 0], "the superseded schedule never took effect"

    assert STUDENTS[1].name in {
        member.name for member in await staff.query(MemberRow, "members", lost.course)
    }
    assert [type(change.command) for change in await listed(staff, len(MANUAL))] == MANUAL


def test_one_confirmation_restores_everything_once(recovered: Recovered) -> None:
    school, lost = recovered

    async def scenario() -> None:
        staff = await session_at(school, school.seats[0])
        own = await listed(staff)
        assert GradeContent(1750, "Well argued") in [change.plaintext for change in own]
        assert not await announcements.announcements(staff, lost.course), "nothing is replayed unasked"
        await restore_question(school)
        for _ in range(2):
            assert await restoring.restore(staff, own, resubmission_s=WAIT_S) == {}
        await assert_restored(school, staff, lost)

    asyncio.run(scenario())


def test_a_restore_resumes_after_a_refusal_and_a_node_restart(recovered: Recovered) -> None:
    school, lost = recovered

    async def scenario() -> None:
        staff = await session_at(school, school.seats[0])
        own = await listed(staff)
        await course.archive_course(staff, course=lost.course)
        assert len(await restoring.restore(staff, own[:2])) == 2
        await course.archive_course(staff, course=lost.course, archived=False)
        assert await restoring.restore(staff, own[:1]) == {}
        await restore_question(school)
        school.seats[0].stop()
        await school.seats[0].restart()
        await wait_for_voters(school.seats)
        assert await restoring.restore(staff, await listed(staff, ORPHANS - 1), resubmission_s=WAIT_S) == {}
        await assert_restored(school, staff, lost)

    asyncio.run(scenario())


def test_a_grade_never_reaches_whoever_got_a_lost_students_number(recovered: Recovered) -> None:
    school, lost = recovered

    async def scenario() -> None:
        seat = school.seats[0]
        staff, admin = await session_at(school, seat), await session_at(school, seat, school.people[0].login)
        other = await school.first_sign_in(seat, await people.add_person(admin, person=STUDENTS[2]))
        await course.enrol(staff, course=lost.course, students=(other.person.number,))
        grade = (await listed(staff))[-1]
        assert isinstance(grade.command, GradeDraft)
        assert grade.command.student == other.person.number
        assert grade.plaintext == GradeContent(300, "Welcome")
        await restoring.restore(staff, [grade])
        assert (await grading_row(staff, lost.old_assignment, STUDENTS[2].name)).grade is None
        assert all(change.manual for change in await listed(admin, 1))

    asyncio.run(scenario())


def test_erasing_a_student_removes_the_lost_changes_about_them(recovered: Recovered) -> None:
    school, _ = recovered

    async def scenario() -> None:
        seat = school.seats[0]
        staff, admin = await session_at(school, seat), await session_at(school, seat, school.people[0].login)
        student = (await session_at(school, seat, STUDENTS[0].login)).person.number
        await listed(staff)
        entries = tuple(row.position for row in await admin.query(ContentRow, "names", student))
        await admin.send(Purge(entries, "Left", student), label="")
        shown = str([(change.summary, change.plaintext) for change in (await changes.load(staff)).own])
        assert not [secret for secret in (STUDENTS[0].name, "Well argued", "Ill") if secret in shown]

    asyncio.run(scenario())


def test_every_kind_of_command_has_a_deliberate_recovery_policy() -> None:
    never_restored = {
        kind.command.__name__ for kind in KINDS.values() if kind.command not in (*RESTORABLE, *IGNORED)
    }
    assert never_restored == {
        *("WrappedKeysSet", "PersonAdd", "PersonInvite", "InvitationAccept", "PersonSetActive"),
        *("PersonSetRole", "PersonRename", "TokenAdd", "TokenRevoke", "RoomTokenAdd", "MachineJoin"),
        *("MachineSet", "MachineAddress", "CourseStaff", "CourseEnrol", "CourseUnenrol", "CourseGroup"),
        *("Purge", "Submission", "SubmissionWithdraw", "GradeSeen"),
    }


@pytest.mark.slow
def test_work_on_reimaged_storage_nodes_is_restored_from_a_node_that_never_saw_it(tmp_path: Path) -> None:
    async def scenario() -> None:
        async with classroom(tmp_path, ("A", "B", "C"), students=2) as room:
            school = room.school
            a, b, c = school.seats
            for seat in school.seats:
                seat.stop()
            images = [shutil.copytree(seat.data, seat.folder / "image") for seat in (a, b)]
            await asyncio.gather(*(seat.restart() for seat in school.seats))
            await wait_for_voters(school.seats)
            staff = await session_at(school, c)
            await announcements.publish(staff, course=room.course, content=Announcement("Only on C", ""))
            await eventually(lambda: announcements.announcements(room.instructor, room.course))
            for seat in school.seats:
                seat.stop()
            for seat, image in zip((a, b), images, strict=True):
                shutil.rmtree(seat.data)
                image.rename(seat.data)
                await seat.restart()
            await wait_for_voters((a, b))
            lost = await teach_a_day(room)
            await c.restart()

            async def named() -> bool:
                forgotten = (await c.status()).forgotten
                return forgotten is not None and forgotten.here

            await eventually(named)
            waiting = Announcement("Never committed", "")
            assert (await announcements.publish(staff, course=room.course, content=waiting)).waiting
            admin = await session_at(school, c, school.people[0].login)
            await restarting.restart_school(
                admin, outlook=await restarting.outlook(admin), typed_name=admin.school
            )
            own = await listed(staff, ORPHANS + 1)
            await restore_question(school)
            assert await restoring.restore(staff, own, resubmission_s=WAIT_S) == {}
            await assert_restored(school, staff, lost)
            titles = {row.content.title for row in await announcements.announcements(staff, room.course)}
            assert titles == {"Only on C", "Never committed", "Trip"}
            await listed(room.instructor, len(MANUAL))

    asyncio.run(scenario())

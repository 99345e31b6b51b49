"""A teaching assistant can decrypt only their group's work, and nothing new after leaving it."""

from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, patch

import pytest

from lms_desktop.client.courses import extensions, staff
from lms_desktop.client.courses.overrides import load_overrides
from lms_desktop.client.errors import CannotDecryptError, CommandRejectedError
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.key_sharing.rewrap import Rewrapper, list_pending_rewraps
from lms_desktop.client.keys.encryption import GradeContent, SubmissionContent
from lms_desktop.client.messages import threads
from lms_desktop.client.people import people
from lms_desktop.client.session import CommandRef, Session, WriteResult
from lms_desktop.resources import resource
from lms_desktop.school.changes import ChangeScope, ChangeSet
from lms_desktop.school.courses.overrides import Override
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.submissions.submissions import list_assignment_submissions
from tests.e2e.lab import Classroom, new_assignment, submit_file, temporary_classroom
from tests.support.async_tests import async_test
from tests.support.people.staff import add_assistant, save_group

SUBMISSION_PDF = resource("courses", "reefs.pdf")


async def readable_usernames(session: Session, assignment: int) -> set[str]:
    """Return the usernames whose submissions this session can decrypt."""
    rows = await session.query(list_assignment_submissions, assignment, ())
    details = await session.decryptor.decrypt_all_as_staff(rows, SubmissionContent)
    usernames = {item.person: item.username for item in await people.list_accounts(session)}
    pairs = zip(rows, details, strict=True)
    return {usernames[row.student] for row, item in pairs if not isinstance(item, CannotDecryptError)}


async def submitted_assignment(classroom: Classroom) -> int:
    """Create an assignment and submit it for every student."""
    assignment = await new_assignment(classroom)
    for student in classroom.students:
        await submit_file(student, assignment, SUBMISSION_PDF)
    return assignment


@async_test
async def test_assistant_reads_grades_and_replies_only_within_their_group(tmp_path: Path) -> None:
    async with temporary_classroom(tmp_path, students=2) as classroom:
        course, instructor, (mia, yusuf) = classroom.course, classroom.instructor, classroom.students
        tom = await add_assistant(classroom)

        async def set_exempt(assignment: int, exempt: bool, *students: Session) -> None:
            numbers = [student.person.number for student in students]
            await extensions.set_exemption(
                instructor, assignment=assignment, students=numbers, exempt=exempt, reason="Ill"
            )

        before = await submitted_assignment(classroom)
        await set_exempt(before, True, mia, yusuf)
        await save_group(classroom, instructor, [mia], [tom])
        assignment = await submitted_assignment(classroom)
        for student in (mia, yusuf):
            await threads.ask_instructor(student, course=course, text=f"From {student.person.name}")
        for assignment_id in (before, assignment):
            assert await readable_usernames(tom, assignment_id) == {"mia"}
            assert await readable_usernames(instructor, assignment_id) == {"mia", "yusuf"}

        await set_exempt(assignment, True, mia, yusuf)
        active = (await load_overrides(tom)).effective
        assert active.keys() == {(before, mia.person.number), (assignment, mia.person.number)}
        await set_exempt(assignment, False, mia)

        (row,) = (await load_grading_list(tom, assignment=assignment)).rows
        await save_grade_draft(tom, assignment=assignment, row=row, points=1500, feedback="Good.")
        await release_grades(tom, preview=await preview_release(tom, assignment=assignment))
        (card,) = await threads.list_course_threads(tom)
        assert card.text == "From Mia Larsen"
        await threads.post_reply(tom, question=card.question, text="On Friday.")
        thread = await threads.load_thread(instructor, question=card.question)
        assert [post.text for post in thread.posts] == ["From Mia Larsen", "On Friday."]
        mias, yusufs = (await load_grading_list(instructor, assignment=assignment)).rows
        assert (mias.released_grade, yusufs.released_grade) == (GradeContent(1500, "Good."), None)

        await staff.set_staff(instructor, course=course, people=[classroom.admin.person.number])
        classroom.instructor = classroom.admin
        after = await submitted_assignment(classroom)
        assert await readable_usernames(tom, after) == {"mia"}
        assert await readable_usernames(classroom.admin, after) == {"mia", "yusuf"}
        assert await readable_usernames(instructor, after) == set(), "former staff must not read new work"

        await save_group(classroom, classroom.admin, [mia, yusuf], [])
        last = await submitted_assignment(classroom)
        assert await readable_usernames(tom, last) == set(), "former assistants must not read new work"
        assert await readable_usernames(tom, after) == {"mia"}, "earlier work stays readable"
        assert await readable_usernames(classroom.admin, last) == {"mia", "yusuf"}


@async_test
async def test_rewrap_for_group_continues_after_a_rejected_override(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with temporary_classroom(tmp_path) as classroom:
        instructor, (mia,) = classroom.instructor, classroom.students
        tom, student = await add_assistant(classroom), mia.person.number
        full, other = classroom.assignment, await new_assignment(classroom)
        for assignment_id in (full, other):
            await extensions.set_exemption(
                instructor, assignment=assignment_id, students=[student], exempt=True, reason="Ill"
            )
        staff_key = await instructor.decryptor.staff_recipient(classroom.course)
        send = instructor.send

        async def rejecting_send(command: Any, *, label: str, **options: Any) -> WriteResult:
            built = (
                command(CommandRef(instructor.person.number, bytes(16), 1)) if callable(command) else command
            )
            if isinstance(built, Override) and built.assignment == full:
                raise CommandRejectedError(Outcome.TOO_MANY_OVERRIDES, "This assignment has too many.")
            return await send(command, label=label, **options)

        monkeypatch.setattr(instructor, "send", rejecting_send)
        await save_group(classroom, instructor, [mia], [tom])
        assert (await load_overrides(tom)).effective.keys() == {(other, student)}

        monkeypatch.setattr(mia.decryptor, "staff_recipient", AsyncMock(return_value=staff_key))
        await submit_file(mia, other, SUBMISSION_PDF)
        assert await readable_usernames(tom, other) == set()
        await Rewrapper(instructor).run()
        assert await readable_usernames(tom, other) == {"mia"}


@async_test
async def test_submission_triggers_a_rewrap_only_if_its_student_has_stale_keys(tmp_path: Path) -> None:
    async with temporary_classroom(tmp_path, students=2) as classroom:
        (mia, yusuf), assignment = classroom.students, classroom.assignment
        tom, rewrapper = await add_assistant(classroom), Rewrapper(classroom.instructor)

        async def notify(student: Session) -> None:
            scope = ChangeScope(Changes.SUBMISSIONS, classroom.course, assignment, student.person.number)
            await rewrapper.run_if_stale(ChangeSet([scope]))

        before_grouping = await mia.decryptor.staff_recipient(classroom.course, mia.person.number)
        await save_group(classroom, classroom.instructor, [mia], [tom])
        with patch.object(type(mia.decryptor), "staff_recipient", return_value=before_grouping):
            await submit_file(mia, assignment, SUBMISSION_PDF)  # as if it had been queued offline
        await submit_file(yusuf, assignment, SUBMISSION_PDF)
        await notify(yusuf)
        assert await readable_usernames(tom, assignment) == set()
        await notify(mia)
        assert await readable_usernames(tom, assignment) == {"mia"}

        account = next(row for row in await people.list_accounts(classroom.admin) if row.username == "yusuf")
        invitation = await people.reinvite(classroom.admin, person=account)
        yusuf = await classroom.school.first_sign_in(classroom.school.nodes[0], invitation)
        await notify(mia)
        assert await list_pending_rewraps(yusuf)
        await notify(yusuf)
        assert not await list_pending_rewraps(yusuf)

"""After a re-invitation by another course's instructor, earlier work needs staff approval to rewrap."""

from pathlib import Path

import pytest

from lms_desktop.client.courses import course
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.key_sharing.rewrap import Rewrapper, list_pending_rewraps
from lms_desktop.client.people import people
from lms_desktop.client.people.people import NewPerson
from lms_desktop.client.session import Role
from lms_desktop.client.submissions import submit
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.client.tutor import tutor
from lms_desktop.client.tutor.conversations import load_conversation
from lms_desktop.school.courses.courses import Course
from tests.client import pdfs
from tests.e2e.lab import read_single_file, submit_file, temporary_classroom
from tests.support.async_tests import async_test
from tests.support.polling import eventually


@async_test
async def test_reinvitation_by_outside_instructor_requires_staff_approval(tmp_path: Path) -> None:
    async with temporary_classroom(tmp_path) as classroom:
        machine, mia, file = classroom.school.nodes[0], classroom.students[0], pdfs.sample(tmp_path)
        await submit_file(mia, classroom.assignment, file)
        conversation = tutor.new_conversation_id()
        async for _ in tutor.ask(mia, course=classroom.course, conversation=conversation, text="Why?"):
            pass
        invitation = await people.add_person(
            classroom.admin, person=NewPerson("nora", "Nora Lind", Role.INSTRUCTOR)
        )
        outsider = await classroom.school.first_sign_in(machine, invitation)
        own = await course.create_course(outsider, Course("Bait", "X-1", ""))
        await course.enrol(outsider, course=own.record_id, students=(mia.person.number,))
        row = next(item for item in await people.list_accounts(outsider) if item.person == mia.person.number)
        hijacked = await classroom.school.first_sign_in(machine, await people.reinvite(outsider, person=row))
        (pending,) = await list_pending_rewraps(hijacked)

        rewrapper = Rewrapper(classroom.instructor)
        await rewrapper.run()
        assert await list_pending_rewraps(hijacked) == [pending], "nothing may be rewrapped without approval"
        version = (await load_assignment_details(hijacked, assignment=classroom.assignment)).versions[0]
        with pytest.raises(CannotDecryptError):
            await submit.open_own_submission(hijacked, version=version)
        (approval,) = await rewrapper.pending_approvals()
        assert (approval.course.course, approval.student.student) == (classroom.course, mia.person.number)
        assert (approval.student.key, approval.student.inviter_name) == (2, "Nora Lind")
        assert await Rewrapper(outsider).pending_approvals() == (), "only the course's staff can approve"

        await rewrapper.approve(approval)

        async def is_rewrapped() -> bool:
            return not await list_pending_rewraps(hijacked)

        await eventually(is_rewrapped)
        assert await rewrapper.pending_approvals() == ()
        version = (await load_assignment_details(hijacked, assignment=classroom.assignment)).versions[0]
        data = await read_single_file(await submit.open_own_submission(hijacked, version=version))
        assert data == file.read_bytes()
        assert (await load_conversation(hijacked, conversation=conversation)).first_question == "Why?"

        row = next(item for item in await people.list_accounts(outsider) if item.person == mia.person.number)
        hijacked_again = await classroom.school.first_sign_in(
            machine, await people.reinvite(outsider, person=row)
        )
        await rewrapper.run()
        assert await list_pending_rewraps(hijacked_again), "an approval must not cover later keys"
        assert [item.student.key for item in await rewrapper.pending_approvals()] == [3]

"""Rewrapping after resets leaves a teacher enough of the write quota to grade."""

import pytest

from lms_desktop.client.courses import course
from lms_desktop.client.key_sharing import rewrap
from lms_desktop.client.key_sharing.rewrap import Rewrapper, list_pending_rewraps
from lms_desktop.node.consensus.proposals import QUOTA_BYTES
from lms_desktop.school import limits
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course, CourseArchive, CourseEnrol
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.grading.rewrap import GroupRewrap, ItemWrappedKey, RewrapUsageRow, get_rewrap_usage
from lms_desktop.trust.envelope import Envelope, encode_payload
from tests.e2e.lab import Classroom
from tests.school.world import fake_encrypted_item, seed, signing_key_for
from tests.support.async_tests import async_test
from tests.support.paper.script_grading import grade, release_all
from tests.support.people.accounts import reset


@pytest.mark.parametrize("count", [1, limits.MAX_REWRAPS_PER_COMMAND])
def test_the_budget_never_underestimates_a_command(count: int) -> None:
    keys = (ItemWrappedKey(limits.MAX_NUMBER, fake_encrypted_item().staff),) * count
    command = GroupRewrap(limits.MAX_NUMBER, 100_000, limits.MAX_NUMBER, keys)
    envelope = Envelope(100_000, bytes(16), 100_000, command.KIND, command.body())
    payload = encode_payload(envelope.sign(seed("cluster"), signing_key_for("tess")).raw)
    assert len(payload) <= rewrap.COMMAND_BYTES + count * rewrap.KEY_BYTES
    assert rewrap.DAILY_BUDGET_BYTES <= QUOTA_BYTES // 2


@async_test
async def test_current_courses_come_first_and_the_budget_outlasts_a_sign_in(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    omar = classroom.instructor
    student = classroom.students[0].person.number
    old_course = (await course.create_course(omar, Course("Algebra", "ALG", ""))).record_id
    await omar.send(CourseEnrol(old_course, (student,)), label="")
    content = Assignment("Sums", "", None, await omar.now_ms() + DAY, omar.zone, 1_000)
    old_assignment = (await course.add_assignment(omar, course=old_course, content=content)).record_id
    for assignment in (old_assignment, classroom.assignment):
        await grade(omar, assignment, student, 500)
        await release_all(omar, assignment)
    await omar.send(CourseArchive(old_course, True), label="")
    mia = await classroom.school.first_sign_in(classroom.school.nodes[0], await reset(omar, "mia"))

    for commands, waiting in (
        (0, {old_course, classroom.course}),
        (2, {old_course}),
        (2, {old_course}),
        (4, set()),
    ):
        monkeypatch.setattr(
            rewrap, "DAILY_BUDGET_BYTES", commands * (rewrap.COMMAND_BYTES + rewrap.KEY_BYTES)
        )
        await Rewrapper(omar).run()
        assert {row.course for row in await list_pending_rewraps(mia)} == waiting
    tomorrow = await omar.now_ms() + DAY
    assert await omar.query(get_rewrap_usage, omar.person.number, tomorrow) == [RewrapUsageRow(0, 0)]

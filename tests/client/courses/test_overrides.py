"""Resolving students' effective extensions and exemptions from a real ledger."""

from typing import Any, cast

import pytest

from lms_desktop.client.courses.extensions import list_override_conflicts
from lms_desktop.client.courses.overrides import Overrides, get_own_permit, load_overrides
from lms_desktop.school.courses.overrides import Accommodation
from lms_desktop.school.people.people import Role
from lms_desktop.school.submissions.submissions import SubmissionWithdraw
from tests.client.fake_session import FakeSession, plaintext_override
from tests.school.world import DAY, START, Classroom
from tests.support.async_tests import async_test

UNTIL = START + 9 * DAY


@pytest.fixture
def class_() -> Classroom:
    return Classroom()


async def overrides_for(class_: Classroom, person: int, role: Role = Role.INSTRUCTOR) -> Overrides:
    """Return the overrides that a person can decrypt."""
    return await load_overrides(cast(Any, FakeSession(class_.world, person, role)))


@async_test
async def test_override_applies_only_if_it_replaces_the_current_one(class_: Classroom) -> None:
    world, instructor, assignment = class_.world, class_.instructor, class_.assignment
    first = world.accept(instructor, plaintext_override(assignment, class_.ann, until=UNTIL))
    stale = world.accept(instructor, plaintext_override(assignment, class_.ann, until=UNTIL + DAY))
    second = world.accept(
        instructor, plaintext_override(assignment, class_.ann, first, until=UNTIL, exempt=True)
    )
    for replaces in (first, stale, None):
        world.accept(instructor, plaintext_override(assignment, class_.ann, replaces, until=UNTIL + 2 * DAY))
    world.accept(instructor, plaintext_override(assignment, class_.bo, exempt=True))
    resolved = await overrides_for(class_, instructor)
    assert resolved.effective[assignment, class_.ann].row.override == second
    assert resolved.accommodations == (
        Accommodation(assignment, class_.ann, UNTIL, True),
        Accommodation(assignment, class_.bo, None, True),
    )
    world.accept(instructor, plaintext_override(assignment, class_.ann, second))
    assert (await overrides_for(class_, instructor)).accommodations == (
        Accommodation(assignment, class_.ann, None, False),  # on selected work, this is what assigns it
        Accommodation(assignment, class_.bo, None, True),
    )


@async_test
async def test_student_with_new_keys_starts_from_first_decryptable_override(class_: Classroom) -> None:
    world, assignment = class_.world, class_.assignment
    world.accept(class_.instructor, plaintext_override(assignment, class_.bo, exempt=True))
    reissued = world.accept(
        class_.instructor, plaintext_override(assignment, class_.ann, 12_345, until=UNTIL)
    )
    world.accept(class_.instructor, plaintext_override(assignment, class_.ann, 12_345, until=UNTIL + DAY))
    assert (await overrides_for(class_, class_.ann, Role.STUDENT)).accommodations == (
        Accommodation(assignment, class_.ann, UNTIL, False),
    )
    assert (await overrides_for(class_, class_.outsider, Role.STUDENT)).accommodations == ()
    permit = await get_own_permit(cast(Any, FakeSession(world, class_.ann, Role.STUDENT)), assignment)
    assert permit is not None
    assert permit.override == reissued
    submission = world.accept(class_.ann, world.make_submission(assignment))
    world.now = UNTIL - DAY
    world.accept(class_.ann, SubmissionWithdraw(submission, permit))


@async_test
async def test_identical_concurrent_override_is_not_a_conflict(class_: Classroom) -> None:
    world, assignment = class_.world, class_.assignment
    for until in (UNTIL, UNTIL, UNTIL + DAY):
        world.accept(class_.instructor, plaintext_override(assignment, class_.ann, until=until))
    (row,) = await list_override_conflicts(cast(Any, FakeSession(world, class_.instructor)))
    assert (row.name, row.title, row.course_title, row.current_author) == (
        "Ann Lee",
        "Essay",
        "History",
        "Tess Teacher",
    )

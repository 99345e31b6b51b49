"""Nodes reject keys for readers or generations that must not have them."""

import pytest
from msgspec.structs import replace

from lms_desktop.school import limits
from lms_desktop.school.courses.courses import (
    Course,
    CourseEnrol,
    CourseSetGroup,
    CourseSetStaff,
    KeyGeneration,
)
from lms_desktop.school.discussions.keys import HolderKey, TopicKeyShare
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.gradebook.calendar import CalendarSave
from lms_desktop.school.gradebook.grade_transfers import TransferOffer
from lms_desktop.school.grading.rewrap import GroupRewrap, ItemWrappedKey
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.records import GroupItemKey, RecordSave
from lms_desktop.school.rollover.provisioning import CourseProvision
from lms_desktop.school.schema import Command
from lms_desktop.school.years import SchoolYear
from tests.school.discussions.debate import Debate
from tests.school.shared_overrides import save_override, share
from tests.school.world import ADMIN, Classroom, bank_comment, fake_encrypted_item, make_generation

KEY = WrappedKey(1, b"key")


def rejection(room: Classroom, command: Command) -> Outcome:
    return room.world.reject(room.instructor, command)


def test_a_new_topic_key_is_for_the_staff_of_a_known_topic(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    create = Debate(classroom).make_key()
    assert rejection(classroom, replace(create, stable_id=12_345)) is Outcome.UNKNOWN_ASSIGNMENT
    for content, outcome in (
        (fake_encrypted_item(student=1), Outcome.FOR_STAFF_ONLY),
        (fake_encrypted_item(group=1), Outcome.FOR_STAFF_ONLY),
        (fake_encrypted_item(generation=2), Outcome.WRONG_GENERATION),
    ):
        assert rejection(classroom, replace(create, content=content)) is outcome
    monkeypatch.setattr(limits, "MAX_TOPIC_KEYS", 1)
    assert rejection(classroom, create) is Outcome.TOO_MANY_RECORDS


def test_a_topic_key_goes_only_to_existing_keys_of_the_course(classroom: Classroom) -> None:
    debate = Debate(classroom)
    group = classroom.world.add_group(classroom.instructor, classroom.course, [], classroom.ann)
    for holder, outcome in (
        (HolderKey(classroom.outsider, KEY), Outcome.NOT_A_STUDENT),
        (HolderKey(classroom.ann, replace(KEY, key=2)), Outcome.WRONG_KEY),
        (HolderKey(group, replace(KEY, key=2)), Outcome.WRONG_GENERATION),
    ):
        assert rejection(classroom, TopicKeyShare(debate.key, (holder,))) is outcome
    as_her_work = GroupRewrap(classroom.course, classroom.ann, group, (ItemWrappedKey(debate.key, KEY),))
    assert rejection(classroom, as_her_work) is Outcome.UNKNOWN_ITEM


def test_a_course_key_needs_a_valid_public_key_and_valid_staff(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    def rotate(generation: KeyGeneration) -> Outcome:
        return rejection(classroom, CourseSetStaff(classroom.course, generation))

    valid = make_generation(classroom.instructor, number=2)
    assert rotate(replace(valid, public=bytes(32))) is Outcome.INVALID
    assert rotate(replace(valid, keyless=(classroom.ann,))) is Outcome.WRONG_ROLE
    assert rotate(replace(valid, staff=())) is Outcome.STAFF_MISMATCH
    monkeypatch.setattr(limits, "MAX_STAFF", 1)
    assert rotate(replace(valid, keyless=(ADMIN,))) is Outcome.INVALID


def test_a_group_has_distinct_students_and_few_assistants(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    group = CourseSetGroup(
        classroom.course, None, "Set", (), make_generation(ADMIN, classroom.other_instructor)
    )
    assert rejection(classroom, replace(group, students=(classroom.ann,) * 2)) is Outcome.DUPLICATE
    monkeypatch.setattr(limits, "MAX_ASSISTANTS", 1)
    assert rejection(classroom, group) is Outcome.INVALID


def test_a_staff_record_has_no_key_for_a_student(classroom: Classroom) -> None:
    comment = bank_comment(classroom.course, None, fake_encrypted_item(student=1))
    assert rejection(classroom, comment) is Outcome.FOR_STAFF_ONLY


def test_a_record_is_not_shared_before_the_grade_that_it_requires(classroom: Classroom) -> None:
    draft = classroom.world.draft_grade(classroom.instructor, classroom.assignment, classroom.ann)
    command = replace(share(classroom, save_override(classroom), KEY), requires=(draft,))
    assert rejection(classroom, command) is Outcome.RELEASE_OUTDATED


def test_grades_are_not_offered_to_a_key_that_the_office_made(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(ADMIN, CalendarSave((SchoolYear(1, "Next", 100, 399),)))
    art = world.accept(
        ADMIN, CourseProvision(Course("Art", "", ""), make_generation(classroom.instructor), 1, None)
    )
    world.accept(ADMIN, CourseEnrol(art, (classroom.ann,)))
    offer = RecordSave(
        TransferOffer.TYPE, classroom.course, None, classroom.ann, art, None, fake_encrypted_item()
    )
    assert rejection(classroom, replace(offer, groups=(GroupItemKey(art, KEY),))) is Outcome.PROVISIONAL_KEY

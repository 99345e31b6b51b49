"""Resets, deactivations and passphrase changes take effect when they commit, and expose course keys."""

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.school.audit.held_changes import HeldChangesDecide
from lms_desktop.school.courses.courses import CourseSetGroup, CourseSetStaff, CourseUnenrol
from lms_desktop.school.courses.key_holders import CourseRotateKey, list_course_keys, list_staff_access
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.grading.grades import GradeRelease, GradeWrappedKey
from lms_desktop.school.grading.rewrap import GroupRewrap, ItemWrappedKey, StudentRewrap, list_stale_students
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import (
    PersonInvite,
    PersonSetActive,
    PersonSetRole,
    Role,
    active_signing_key,
    get_person_keys,
    list_wrapped_keys,
)
from lms_desktop.school.quizzes.quizzes import AttemptStart, SittingStart
from lms_desktop.school.records import RecordShare, SharedKey
from lms_desktop.school.rules import get_principal
from lms_desktop.school.schema import Command
from lms_desktop.trust.envelope import Envelope, encode_payload
from tests.node.ledger.signed_log import SignedLog
from tests.school.first_week import add_guest_room, reset_person_keys
from tests.school.world import (
    ADMIN,
    DAY,
    Classroom,
    World,
    bank_comment,
    fake_encrypted_item,
    make_generation,
    seed,
    signing_key_for,
)


def reset(person: int) -> PersonInvite:
    return PersonInvite(person, seed(f"reset {person}"))


def key_state(room: Classroom) -> tuple[bool, set[int]]:
    (row,) = list_course_keys(room.world.db)
    return row.is_exposed, set(row.holders)


def add_colleague(room: Classroom) -> int:
    generation = make_generation(room.instructor, room.other_instructor, number=2)
    room.world.accept(room.instructor, CourseSetStaff(room.course, generation))
    return room.other_instructor


def test_reset_revokes_the_keys(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(ADMIN, reset(classroom.ann))
    (row,) = get_person_keys(world.db, classroom.ann)
    assert row.is_revoked
    assert row.encryption is None
    assert row.wrapped is None


@pytest.mark.parametrize("was_reset", [False, True])
def test_reactivation_returns_only_keys_that_were_not_reset(classroom: Classroom, was_reset: bool) -> None:
    world = classroom.world
    world.accept(ADMIN, PersonSetActive(classroom.ann, False))
    assert get_person_keys(world.db, classroom.ann)[0].encryption is None
    if was_reset:
        world.accept(ADMIN, reset(classroom.ann))
    world.accept(ADMIN, PersonSetActive(classroom.ann, True))
    assert (get_person_keys(world.db, classroom.ann)[0].encryption is None) == was_reset


ENDINGS = [reset(ADMIN), PersonSetActive(ADMIN, False), PersonSetRole(ADMIN, Role.INSTRUCTOR)]


@pytest.mark.parametrize("ending", ENDINGS)
def test_last_administrator_with_working_keys_is_kept(world: World, ending: Command) -> None:
    world.accept(ADMIN, reset(world.add_person("second", Role.ADMINISTRATOR)))
    assert world.reject(ADMIN, ending) is Outcome.LAST_ADMINISTRATOR


@pytest.mark.parametrize("ending", ENDINGS)
def test_invitations_and_tokens_end_with_their_author(world: World, ending: Command) -> None:
    second = world.add_person("second", Role.ADMINISTRATOR)
    person, invitation = world.invite("Accomplice", "eve", Role.ADMINISTRATOR)
    token = world.add_token()
    room = add_guest_room(world)
    world.accept(second, ending)
    assert world.reject(invitation, world.make_acceptance(person, "eve")) is Outcome.INVITATION_USED
    assert world.reject(token, world.make_join(token, "B")) is Outcome.TOKEN_REVOKED
    room_token = get_principal(world.db, room)
    assert room_token is not None
    assert room_token.active


def test_one_of_two_administrators_who_reset_each_other_remains(world: World) -> None:
    second = world.add_person("second", Role.ADMINISTRATOR)
    log = SignedLog(world)
    assert log.submit(ADMIN, reset(second))[1] == Outcome.ACCEPTED
    envelope = Envelope(second, bytes(16), 0, PersonInvite.KIND, reset(ADMIN).body())
    signed = envelope.sign(log.cluster_id, signing_key_for("second"))
    assert log.put(encode_payload(signed.raw)) == Outcome.BAD_SIGNATURE
    assert active_signing_key(log.replica.db, ADMIN) is not None


def test_student_who_joins_the_staff_needs_new_keys(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(classroom.instructor, CourseUnenrol(classroom.course, (classroom.ann,)))
    world.accept(ADMIN, PersonSetRole(classroom.ann, Role.INSTRUCTOR))
    assert active_signing_key(world.db, classroom.ann) is None


def test_rotation_keeps_a_reset_instructor_without_the_key(classroom: Classroom) -> None:
    world = classroom.world
    holder = classroom.instructor
    colleague = add_colleague(classroom)
    assert key_state(classroom) == (False, {holder, colleague})
    world.accept(ADMIN, reset(colleague))
    assert key_state(classroom) == (True, {holder})
    both = make_generation(holder, colleague, number=3)
    alone = make_generation(holder, number=3)
    assert world.reject(holder, CourseSetStaff(classroom.course, both)) is Outcome.WRONG_KEY
    for generation in (both, alone):
        assert world.reject(holder, CourseRotateKey(classroom.course, generation)) is Outcome.STAFF_MISMATCH
    world.accept(holder, CourseRotateKey(classroom.course, replace(alone, keyless=(colleague,))))
    assert key_state(classroom) == (False, {holder})
    assert {row.person for row in list_staff_access(world.db, classroom.course)} == {holder, colleague}


def test_reset_of_an_assistant_exposes_the_course(classroom: Classroom) -> None:
    classroom.world.add_group(classroom.instructor, classroom.course, [classroom.other_instructor])
    classroom.world.accept(ADMIN, reset(classroom.other_instructor))
    assert key_state(classroom) == (True, {classroom.instructor})


def test_key_is_exposed_through_its_creator(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(ADMIN, CourseSetStaff(classroom.course, make_generation(classroom.instructor, number=2)))
    world.accept(ADMIN, world.make_passphrase_change(ADMIN, "changed"))
    assert key_state(classroom) == (True, {classroom.instructor})


def test_reset_overrides_a_change(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(classroom.instructor, world.make_passphrase_change(classroom.instructor, "thief"))
    assert key_state(classroom) == (True, {classroom.instructor})
    reset_person_keys(world, classroom.instructor, "owner")
    assert key_state(classroom) == (True, set())
    assert get_person_keys(world.db, classroom.instructor)[0].earlier_keys == b""


def test_change_is_bound_to_its_author_content_and_epoch(classroom: Classroom) -> None:
    world = classroom.world
    change = world.make_passphrase_change(classroom.ann, "changed")
    altered = replace(change, keys=replace(change.keys, earlier_keys=b"other"))
    assert world.reject(classroom.bo, change) is Outcome.BAD_KEY_PROOF
    assert world.reject(classroom.ann, altered) is Outcome.BAD_KEY_PROOF
    world.start_epoch()
    assert world.reject(classroom.ann, change) is Outcome.BAD_KEY_PROOF


def test_change_needs_new_valid_keys_and_keeps_the_old_ones(world: World) -> None:
    ann = world.add_person("ann")
    assert world.reject(ann, world.make_passphrase_change(ann, "ann")) is Outcome.KEY_TAKEN
    change = world.make_passphrase_change(ann, "changed")
    invalid = replace(change, keys=replace(change.keys, encryption=bytes(32)))
    assert world.reject(ann, invalid) is Outcome.INVALID
    world.accept(ann, change)
    assert [row.key for row in list_wrapped_keys(world.db, ann)] == [2, 1]


def test_change_closes_only_invitations_for_staff(world: World) -> None:
    teacher, closed = world.invite("Teacher", "teacher", Role.INSTRUCTOR)
    student, kept = world.invite("Student", "student", Role.STUDENT)
    world.accept(ADMIN, world.make_passphrase_change(ADMIN, "changed"))
    assert world.reject(closed, world.make_acceptance(teacher, "teacher")) is Outcome.INVITATION_USED
    world.accept(kept, world.make_acceptance(student, "student"))


def test_inviter_who_was_reset_is_not_trusted(classroom: Classroom) -> None:
    world = classroom.world
    world.add_person("second", Role.ADMINISTRATOR)
    world.add_thread(classroom.ann, classroom.course)
    reset_person_keys(world, classroom.ann, "thief")
    assert list_stale_students(world.db, classroom.course)[0].is_confirmed
    reset_person_keys(world, ADMIN, "owner")
    world.accept(classroom.ann, world.make_passphrase_change(classroom.ann, "changed"))
    assert not list_stale_students(world.db, classroom.course)[0].is_confirmed


@pytest.mark.parametrize("action", ["group", "release", "share", "student rewrap", "group rewrap"])
def test_instructor_without_the_key_cannot_choose_readers(classroom: Classroom, action: str) -> None:
    world = classroom.world
    teacher = classroom.instructor
    course = classroom.course
    group = world.add_group(teacher, course, [classroom.other_instructor], classroom.ann)
    grade = world.draft_grade(teacher, classroom.assignment, classroom.ann)
    comment = world.accept(teacher, bank_comment(course, None, fake_encrypted_item()))
    garbage = WrappedKey(1, b"garbage")
    rewrapped = (ItemWrappedKey(world.add_thread(classroom.ann, course), garbage),)
    commands: dict[str, Command] = {
        "group": CourseSetGroup(course, None, "Mine", (classroom.ann,), make_generation(ADMIN)),
        "release": GradeRelease(classroom.assignment, (GradeWrappedKey(grade, garbage),)),
        "share": RecordShare(course, (SharedKey(comment, group, garbage),)),
        "student rewrap": StudentRewrap(course, classroom.ann, rewrapped),
        "group rewrap": GroupRewrap(course, classroom.ann, group, rewrapped),
    }
    world.accept(teacher, world.make_passphrase_change(teacher, "changed"))
    assert world.dry_run(teacher, commands[action]) is Outcome.ACCEPTED
    reset_person_keys(world, teacher, "impostor")
    outcome = world.dry_run(teacher, commands[action])
    assert outcome is Outcome.NOT_KEY_HOLDER


def test_inviter_without_the_key_is_not_trusted(classroom: Classroom) -> None:
    world = classroom.world
    colleague = add_colleague(classroom)
    world.add_thread(classroom.ann, classroom.course)
    reset_person_keys(world, colleague, "impostor")
    invitation, _replaced = world.apply(colleague, reset(classroom.ann)).result.effects
    assert isinstance(invitation, int)
    world.accept(invitation, world.make_acceptance(classroom.ann, "accomplice"))
    assert not list_stale_students(world.db, classroom.course)[0].is_confirmed


def test_abandoned_exam_does_not_block_resets_for_ever(classroom: Classroom) -> None:
    world = classroom.world
    exam = world.add_quiz(classroom.instructor, classroom.course, QuizSettings(minutes=30, exam_mode=True))
    world.accept(classroom.instructor, SittingStart(exam, (classroom.ann,)))
    world.accept(classroom.ann, AttemptStart(exam, 1, fake_encrypted_item(student=1)))
    world.add_course(classroom.other_instructor, classroom.ann)
    assert world.reject(classroom.other_instructor, reset(classroom.ann)) is Outcome.TAKING_EXAM
    world.now += DAY
    world.accept(classroom.other_instructor, reset(classroom.ann))


def test_instructor_without_the_key_cannot_discard_held_grades(classroom: Classroom) -> None:
    reset_person_keys(classroom.world, classroom.instructor, "owner")
    discard = HeldChangesDecide(classroom.course, (1,), is_accepted=False)
    assert classroom.world.reject(classroom.instructor, discard) is Outcome.NOT_KEY_HOLDER

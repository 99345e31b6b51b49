"""Who knows a course's key, and which students' keys a course trusts."""

import pytest

from lms_desktop.school.courses.courses import CourseEnrol, CourseSetGroup, CourseSetStaff, GroupKeyGeneration
from lms_desktop.school.courses.key_holders import list_course_keys, list_key_knowers
from lms_desktop.school.courses.student_keys import StudentKeyConfirm, list_trusted_keys
from lms_desktop.school.discussions.keys import list_eligible_students
from lms_desktop.school.grading.rewrap import list_stale_students
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonInvite, PersonSetActive, PersonSetRole, Role
from tests.school.world import ADMIN, Classroom, make_generation, seed


def reinvite(room: Classroom, inviter: int, person: int) -> bytes:
    """Issue and redeem an invitation, and return the new public key."""
    world = room.world
    invitation = world.apply(inviter, PersonInvite(person, seed(f"invitation {world.index}"))).result.effects[
        0
    ]
    assert isinstance(invitation, int)
    acceptance = world.make_acceptance(person, f"keys {world.index}")
    world.accept(invitation, acceptance)
    return acceptance.encryption


def is_trusted(room: Classroom, student: int) -> bool:
    return bool(list_trusted_keys(room.world.db, room.course, (student,)))


def is_exposed(room: Classroom) -> bool:
    return list_course_keys(room.world.db, room.course)[0].is_exposed


def test_an_outsiders_reset_withholds_everything_until_a_holder_confirms(classroom: Classroom) -> None:
    world = classroom.world
    ann = classroom.ann
    eve = classroom.other_instructor
    club = world.add_course(eve, ann)
    world.add_group(classroom.instructor, classroom.course, [eve], classroom.bo)
    public = reinvite(classroom, eve, ann)
    world.accept(eve, StudentKeyConfirm(club, ann, public))
    classmates_key = reinvite(classroom, ADMIN, classroom.bo)
    world.accept(classroom.instructor, StudentKeyConfirm(classroom.course, classroom.bo, classmates_key))
    assert not is_trusted(classroom, ann)
    assert [row.student for row in list_eligible_students(world.db, classroom.course)] == [classroom.bo]
    assert [row.is_withheld for row in list_stale_students(world.db, classroom.course)] == [True]
    world.accept(classroom.instructor, StudentKeyConfirm(classroom.course, ann, public))
    world.accept(ann, world.make_passphrase_change(ann, "her own"))
    assert is_trusted(classroom, ann)
    reinvite(classroom, eve, ann)
    world.accept(ann, world.make_passphrase_change(ann, "laundered"))
    assert not is_trusted(classroom, ann)


def test_a_confirmation_ends_with_its_authors_reset(classroom: Classroom) -> None:
    world = classroom.world
    world.add_course(classroom.other_instructor, classroom.ann)
    public = reinvite(classroom, classroom.other_instructor, classroom.ann)
    confirmation = StudentKeyConfirm(classroom.course, classroom.ann, public)
    world.accept(classroom.instructor, confirmation)
    reinvite(classroom, ADMIN, classroom.instructor)
    assert world.reject(classroom.instructor, confirmation) is Outcome.NOT_STAFF
    world.accept(
        ADMIN, CourseSetStaff(classroom.course, make_generation(classroom.instructor, number=2, key=2))
    )
    assert not is_trusted(classroom, classroom.ann)


def test_a_confirmation_names_the_current_key_of_a_member(classroom: Classroom) -> None:
    def confirm(person: int, name: str) -> Outcome:
        command = StudentKeyConfirm(classroom.course, person, seed(f"{name} sealing"))
        return classroom.world.dry_run(classroom.instructor, command)

    assert confirm(classroom.ann, "bo") is Outcome.WRONG_KEY
    assert confirm(classroom.outsider, "zoe") is Outcome.NOT_A_STUDENT
    assert confirm(classroom.instructor, "tess") is Outcome.ACCEPTED


@pytest.mark.parametrize("inviter", ["office", "own teacher", "outsider"])
def test_only_a_first_key_stays_trusted_after_its_inviter_leaves(classroom: Classroom, inviter: str) -> None:
    world = classroom.world
    office = world.add_person("ola", Role.ADMINISTRATOR)
    author = {"office": office, "own teacher": classroom.instructor, "outsider": classroom.other_instructor}[
        inviter
    ]
    newcomer, _invitation = world.invite("New", "new", Role.STUDENT)
    world.accept(ADMIN, CourseEnrol(classroom.course, (newcomer,)))
    world.add_course(classroom.other_instructor, newcomer, classroom.ann)
    for student in (newcomer, classroom.ann):
        reinvite(classroom, author, student)
    world.accept(ADMIN, PersonSetActive(author, False))
    assert is_trusted(classroom, newcomer) == (inviter != "outsider")
    assert not is_trusted(classroom, classroom.ann)


def test_a_first_key_stays_trusted_after_the_administrator_becomes_a_teacher(classroom: Classroom) -> None:
    office = classroom.world.add_person("ola", Role.ADMINISTRATOR)
    classroom.world.accept(office, PersonSetRole(ADMIN, Role.INSTRUCTOR))
    assert is_trusted(classroom, classroom.ann)


@pytest.mark.parametrize("stays_as_assistant", [False, True])
def test_a_key_is_exposed_if_its_author_is_no_longer_an_instructor(
    classroom: Classroom, stays_as_assistant: bool
) -> None:
    world = classroom.world
    leaver = classroom.instructor
    world.add_course(leaver, title="Her other course")
    group = world.add_group(leaver, classroom.course, [], classroom.ann)
    assistants = [leaver] if stays_as_assistant else []
    group_key = GroupKeyGeneration(group, make_generation(*assistants, number=2, parent_generation=2))
    world.accept(
        leaver,
        CourseSetStaff(classroom.course, make_generation(classroom.other_instructor, number=2), (group_key,)),
    )
    assert {row.person for row in list_key_knowers(world.db, classroom.course)} == {
        leaver,
        classroom.other_instructor,
    }
    assert is_exposed(classroom)


def test_a_deleted_groups_key_exposes_nothing(classroom: Classroom) -> None:
    world = classroom.world
    tess = classroom.instructor
    world.accept(tess, CourseSetGroup(classroom.course, None, "Empty", (), make_generation()))
    world.accept(tess, world.make_passphrase_change(tess, "changed"))
    world.accept(tess, CourseSetStaff(classroom.course, make_generation(tess, number=2, key=2)))
    assert not is_exposed(classroom)

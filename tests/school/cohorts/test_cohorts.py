"""Classes enrol and unenrol their students, and roster hashes are erased with names."""

import pytest

from lms_desktop.school.audit.audit import Purge, list_name_entries
from lms_desktop.school.cohorts.cohorts import (
    CohortCreate,
    CohortDelete,
    CohortLink,
    CohortSave,
    list_cohorts,
)
from lms_desktop.school.courses.courses import CourseArchive, CourseEnrol, CourseUnenrol, is_enrolled
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonRename, PersonSetActive
from lms_desktop.school.recovery.orphans import students_enrolled_by
from lms_desktop.school.rollover.promotions import RolloverSave, StudentClasses
from tests.school.first_week import reset_person_keys
from tests.school.tombstones import replay_with_tombstones
from tests.school.world import ADMIN, Classroom


def _add_linked(classroom: Classroom, *members: int) -> int:
    cohort = classroom.world.accept(ADMIN, CohortCreate("7A", members))
    classroom.world.accept(classroom.instructor, CohortLink(classroom.course, cohort, True))
    return cohort


def _is_outsider_enrolled(classroom: Classroom) -> bool:
    return is_enrolled(classroom.world.db, classroom.course, classroom.outsider)


def test_enrolment_follows_membership_across_a_key_reset(classroom: Classroom) -> None:
    world, cohort = classroom.world, _add_linked(classroom)
    world.accept(ADMIN, CohortSave(cohort, "7A", (classroom.outsider,), ()))
    reset_person_keys(world, classroom.outsider, "new keys")
    assert _is_outsider_enrolled(classroom)
    world.accept(ADMIN, CohortSave(cohort, "7A", (), (classroom.outsider,)))
    assert not _is_outsider_enrolled(classroom)


def test_staff_and_deactivated_members_are_not_enrolled(classroom: Classroom) -> None:
    classroom.world.accept(ADMIN, PersonSetActive(classroom.outsider, False))
    _add_linked(classroom, classroom.outsider, classroom.other_instructor)
    assert not _is_outsider_enrolled(classroom)
    assert not is_enrolled(classroom.world.db, classroom.course, classroom.other_instructor)


def test_student_stays_until_their_last_class_is_unenrolled(classroom: Classroom) -> None:
    first, second = (_add_linked(classroom, classroom.outsider, classroom.ann) for _ in range(2))
    for cohort, stays in ((first, True), (second, False)):
        classroom.world.accept(ADMIN, CohortLink(classroom.course, cohort, False))
        assert _is_outsider_enrolled(classroom) == stays
    assert is_enrolled(classroom.world.db, classroom.course, classroom.ann), "she was enrolled by hand"


@pytest.mark.parametrize("archive", [False, True])
def test_leaving_keeps_manual_enrolments_and_archived_courses(classroom: Classroom, archive: bool) -> None:
    cohort, course = _add_linked(classroom, classroom.outsider), classroom.course
    classroom.world.accept(
        ADMIN, CourseArchive(course, True) if archive else CourseEnrol(course, (classroom.outsider,))
    )
    classroom.world.accept(ADMIN, CohortSave(cohort, "7A", (), (classroom.outsider,)))
    assert _is_outsider_enrolled(classroom)


def test_saving_a_class_does_not_undo_a_manual_unenrolment(classroom: Classroom) -> None:
    cohort = _add_linked(classroom, classroom.outsider)
    classroom.world.accept(ADMIN, CourseUnenrol(classroom.course, (classroom.outsider,)))
    classroom.world.accept(ADMIN, CohortSave(cohort, "8A", (classroom.outsider,), ()))
    assert not _is_outsider_enrolled(classroom)


def test_deleting_a_class_keeps_enrolments(classroom: Classroom) -> None:
    world, cohort = classroom.world, _add_linked(classroom, classroom.outsider)
    world.accept(ADMIN, CohortDelete(cohort))
    assert _is_outsider_enrolled(classroom)
    assert list_cohorts(world.db) == []
    assert world.reject(ADMIN, CohortSave(cohort, "7A", (), ())) is Outcome.UNKNOWN_COHORT


def test_erasing_a_name_erases_the_roster_hashes(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(ADMIN, PersonRename(classroom.ann, "Ann Lee", "ann", b"hashed ID", b"hashed email"))
    assert "hashed" in repr(world.tables())
    entries = tuple(row.position for row in list_name_entries(world.db, classroom.ann))
    world.accept(ADMIN, Purge(entries, "Left the school"))
    assert "hashed" not in repr(world.tables())
    assert replay_with_tombstones(world, entries).tables() == world.tables()


def test_recovery_knows_whose_enrolment_a_lost_command_held(classroom: Classroom) -> None:
    cohort = _add_linked(classroom, classroom.ann)
    for command in (
        CohortLink(classroom.course, cohort, True),
        CohortSave(cohort, "7A", (classroom.ann,), ()),
    ):
        assert students_enrolled_by(classroom.world.db, command) == (classroom.ann,)
    promotion = RolloverSave(1, students=(StudentClasses(classroom.ann, (1,)),))
    assert students_enrolled_by(classroom.world.db, promotion) == (classroom.ann,)

"""Courses: staff keys, enrolment, and materials with their revisions."""

from msgspec.structs import replace

from lms_desktop.school.courses import courses, materials
from lms_desktop.school.courses.assignments import Assignment, AssignmentArchive, AssignmentPublish
from lms_desktop.school.courses.courses import (
    Course,
    CourseArchive,
    CourseCreate,
    CourseEdit,
    CourseEnrol,
    CourseSetStaff,
    CourseUnenrol,
)
from lms_desktop.school.courses.materials import (
    Material,
    MaterialArchive,
    MaterialEdit,
    MaterialPublish,
    MaterialRead,
)
from lms_desktop.school.deadlines import DAY, NO_DUE_DATE, enforced_due
from lms_desktop.school.grading.grades import GradeDraft
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonInvite, PersonSetActive
from lms_desktop.school.revisions import list_revisions
from lms_desktop.school.schema import Command
from lms_desktop.school.submissions.submission_status import list_student_statuses
from tests.school.world import (
    ADMIN,
    MACHINE_A,
    START,
    ZONE,
    Classroom,
    fake_encrypted_item,
    make_file_set,
    make_generation,
    revision_history,
    seed,
)


def test_course_is_listed_for_members_and_administrators(classroom: Classroom) -> None:
    db = classroom.world.db
    (row,) = courses.get_course(db, classroom.course, classroom.instructor)
    assert (row.content.title, row.content.code, row.content.description) == (
        "History",
        "H1",
        "About the past.",
    )
    assert (row.is_staff, row.is_student, row.students, row.assignments) == (True, False, 2, 1)
    assert [member.name for member in courses.list_members(db, classroom.course)] == [
        "Tess Teacher",
        "Ann Lee",
        "Bo Chan",
    ]
    assert [course.course for course in courses.list_courses(db, classroom.ann)] == [classroom.course]
    assert [course.course for course in courses.list_courses(db, ADMIN)] == [classroom.course]
    assert courses.list_courses(db, classroom.outsider) == []
    assert courses.list_courses(db, classroom.other_instructor) == []


def test_first_key_generation_is_one_without_predecessor(classroom: Classroom) -> None:
    for wrong in (
        make_generation(classroom.instructor, number=2),
        replace(make_generation(classroom.instructor), predecessor=b"x"),
    ):
        outcome = classroom.world.reject(classroom.instructor, CourseCreate(Course("Art", "", ""), wrong))
        assert outcome is Outcome.WRONG_GENERATION


def test_only_administrator_can_create_course_for_others(classroom: Classroom) -> None:
    world = classroom.world
    for_another = CourseCreate(Course("Art", "", ""), make_generation(classroom.other_instructor))
    assert world.reject(classroom.instructor, for_another) is Outcome.STAFF_MISMATCH
    course = world.accept(ADMIN, for_another)
    assert [row.staff for row in courses.list_members(world.db, course)] == [True]


def test_student_cannot_create_course(classroom: Classroom) -> None:
    command = CourseCreate(Course("Art", "", ""), make_generation(classroom.ann))
    assert classroom.world.reject(classroom.ann, command) is Outcome.NOT_STAFF


def test_staff_must_be_active_non_students_with_current_keys(classroom: Classroom) -> None:
    world, instructor = classroom.world, classroom.instructor
    assert (
        world.reject(
            instructor, CourseCreate(Course("A", "", ""), make_generation(instructor, classroom.ann))
        )
        is Outcome.WRONG_ROLE
    )
    assert (
        world.reject(instructor, CourseCreate(Course("A", "", ""), make_generation(instructor, 99)))
        is Outcome.UNKNOWN_PERSON
    )
    assert (
        world.reject(instructor, CourseCreate(Course("A", "", ""), make_generation(instructor, MACHINE_A)))
        is Outcome.UNKNOWN_PERSON
    )
    assert (
        world.reject(instructor, CourseCreate(Course("A", "", ""), make_generation(instructor, instructor)))
        is Outcome.DUPLICATE
    )
    assert (
        world.reject(instructor, CourseCreate(Course("A", "", ""), make_generation(instructor, key=2)))
        is Outcome.WRONG_KEY
    )
    world.accept(ADMIN, PersonSetActive(classroom.other_instructor, False))
    with_inactive = CourseCreate(Course("A", "", ""), make_generation(instructor, classroom.other_instructor))
    assert world.reject(instructor, with_inactive) is Outcome.PERSON_INACTIVE


def test_staff_change_rotates_key_atomically(classroom: Classroom) -> None:
    world, both = classroom.world, (classroom.instructor, classroom.other_instructor)
    world.accept(classroom.instructor, CourseSetStaff(classroom.course, make_generation(*both, number=2)))
    assert [row.generation for row in courses.list_key_generations(world.db, classroom.course)] == [2, 1]
    wrapped_keys = courses.list_staff_wrapped_keys(world.db, classroom.course, classroom.other_instructor)
    assert [(wrapped_key.generation, wrapped_key.ciphertext) for wrapped_key in wrapped_keys] == [
        (2, b"slot")
    ]
    only_other = make_generation(classroom.other_instructor, number=3)
    world.accept(classroom.other_instructor, CourseSetStaff(classroom.course, only_other))
    again = CourseSetStaff(classroom.course, make_generation(classroom.instructor, number=4))
    assert world.reject(classroom.instructor, again) is Outcome.NOT_STAFF


def test_non_consecutive_key_generation_is_rejected(classroom: Classroom) -> None:
    world, instructor = classroom.world, classroom.instructor
    for wrong in (
        make_generation(instructor, number=1),
        make_generation(instructor, number=3),
        replace(make_generation(instructor, number=2), predecessor=None),
    ):
        assert world.reject(instructor, CourseSetStaff(classroom.course, wrong)) is Outcome.WRONG_GENERATION


def test_administrator_can_appoint_substitute(classroom: Classroom) -> None:
    substitute = CourseSetStaff(classroom.course, make_generation(classroom.other_instructor, number=2))
    classroom.world.accept(ADMIN, substitute)
    (row,) = courses.get_course(classroom.world.db, classroom.course, classroom.other_instructor)
    assert row.is_staff


def test_key_rotation_must_use_current_staff_keys(classroom: Classroom) -> None:
    world = classroom.world
    (invitation, _) = world.apply(
        ADMIN, PersonInvite(classroom.instructor, seed("invitation"))
    ).result.effects
    assert isinstance(invitation, int)
    world.accept(invitation, world.make_acceptance(classroom.instructor, "tess again"))
    stale = CourseSetStaff(classroom.course, make_generation(classroom.instructor, number=2, key=1))
    assert world.reject(ADMIN, stale) is Outcome.WRONG_KEY
    world.accept(
        ADMIN, CourseSetStaff(classroom.course, make_generation(classroom.instructor, number=2, key=2))
    )


def test_stale_edit_is_stored_as_conflicting(classroom: Classroom) -> None:
    world = classroom.world
    first = world.accept(
        classroom.instructor, CourseEdit(classroom.course, classroom.course, Course("History I", "H1", ""))
    )
    stale = world.accept(
        classroom.instructor, CourseEdit(classroom.course, classroom.course, Course("Geschichte", "H1", ""))
    )
    (row,) = courses.get_course(world.db, classroom.course, classroom.instructor)
    assert (row.content.title, row.revision) == ("History I", first)
    assert [
        (content.title, conflicting)
        for content, conflicting in revision_history(world, Course, classroom.course)
    ] == [
        ("History", False),
        ("History I", False),
        ("Geschichte", True),
    ]
    world.accept(classroom.instructor, CourseEdit(classroom.course, first, Course("Geschichte", "H1", "")))
    assert (
        courses.get_course(world.db, classroom.course, classroom.instructor)[0].content.title == "Geschichte"
    )
    assert stale in [row.revision for row in list_revisions(world.db, classroom.course)]


def test_edit_of_unknown_revision_is_rejected(classroom: Classroom) -> None:
    edit = CourseEdit(classroom.course, classroom.assignment, Course("History I", "", ""))
    assert classroom.world.reject(classroom.instructor, edit) is Outcome.UNKNOWN_REVISION


def test_enrol_and_unenrol_are_idempotent(classroom: Classroom) -> None:
    world = classroom.world
    again = world.apply(
        classroom.instructor, CourseEnrol(classroom.course, (classroom.ann, classroom.outsider))
    )
    assert again.result.effects == (classroom.course, (classroom.outsider,))
    twice = CourseUnenrol(classroom.course, (classroom.ann, classroom.ann))
    assert world.reject(classroom.instructor, twice) is Outcome.DUPLICATE
    unenrolled = world.apply(classroom.instructor, CourseUnenrol(classroom.course, (classroom.ann, ADMIN)))
    assert unenrolled.result.effects == (classroom.course, (classroom.ann,))
    members = [row.person for row in courses.list_members(world.db, classroom.course) if not row.staff]
    assert members == [classroom.bo, classroom.outsider]
    world.accept(classroom.instructor, CourseEnrol(classroom.course, (classroom.ann,)))
    assert classroom.ann in [row.person for row in courses.list_members(world.db, classroom.course)]


def test_only_active_students_can_be_enrolled(classroom: Classroom) -> None:
    world = classroom.world

    def reject_enrolment(*students: int) -> Outcome:
        return world.reject(classroom.instructor, CourseEnrol(classroom.course, students))

    assert reject_enrolment(classroom.outsider, classroom.other_instructor) is Outcome.WRONG_ROLE
    assert reject_enrolment(classroom.outsider, 99) is Outcome.UNKNOWN_PERSON
    assert reject_enrolment(classroom.outsider, classroom.outsider) is Outcome.DUPLICATE
    world.accept(ADMIN, PersonSetActive(classroom.outsider, False))
    assert reject_enrolment(classroom.outsider) is Outcome.PERSON_INACTIVE


def test_archived_course_rejects_changes_until_restored(classroom: Classroom) -> None:
    world, instructor, course = classroom.world, classroom.instructor, classroom.course
    material = world.add_material(instructor, course)
    world.accept(instructor, CourseArchive(course, True))
    for author, command in (
        (instructor, CourseEdit(course, course, Course("X", "", ""))),
        (instructor, CourseEnrol(course, (classroom.outsider,))),
        (instructor, CourseUnenrol(course, (classroom.ann,))),
        (instructor, MaterialPublish(course, Material("X", make_file_set()))),
        (instructor, MaterialEdit(material, material, Material("X", make_file_set()))),
        (instructor, MaterialArchive(material, True)),
        (instructor, AssignmentPublish(course, Assignment("X", "", None, START, ZONE, 1_000))),
        (instructor, AssignmentArchive(classroom.assignment, True)),
        (instructor, GradeDraft(classroom.assignment, classroom.ann, None, None, fake_encrypted_item())),
        (classroom.ann, world.make_submission(classroom.assignment)),
    ):
        assert world.reject(author, command) is Outcome.COURSE_ARCHIVED
    world.accept(classroom.ann, MaterialRead(material, material))
    world.accept(instructor, CourseArchive(course, False))
    world.accept(instructor, CourseEdit(course, course, Course("X", "", "")))


def test_material_edit_keeps_earlier_revisions(classroom: Classroom) -> None:
    world, instructor = classroom.world, classroom.instructor
    material = world.add_material(instructor, classroom.course)
    world.accept(classroom.ann, MaterialRead(material, material))
    new = world.accept(
        instructor, MaterialEdit(material, material, Material("Notes 2", make_file_set("Notes v2.pdf")))
    )
    world.accept(
        instructor, MaterialEdit(material, material, Material("Notes other", make_file_set("Notes v3.pdf")))
    )
    (row,) = materials.list_materials(world.db, classroom.course, classroom.ann)
    assert (row.content.title, row.content.files, row.revision, row.read) == (
        "Notes 2",
        make_file_set("Notes v2.pdf"),
        new,
        material,
    )
    assert [
        (content.files, conflicting) for content, conflicting in revision_history(world, Material, material)
    ] == [
        (make_file_set("Notes.pdf"), False),
        (make_file_set("Notes v2.pdf"), False),
        (make_file_set("Notes v3.pdf"), True),
    ]


def test_material_can_be_archived_and_restored(classroom: Classroom) -> None:
    world, instructor = classroom.world, classroom.instructor
    material = world.add_material(instructor, classroom.course)
    world.accept(instructor, MaterialArchive(material, True))
    (row,) = materials.get_material(world.db, material, classroom.ann)
    assert row.archived
    assert courses.get_course(world.db, classroom.course, instructor)[0].materials == 0
    world.accept(instructor, MaterialArchive(material, False))
    assert not materials.get_material(world.db, material, classroom.ann)[0].archived


def test_read_mark_requires_enrolment_and_known_revision(classroom: Classroom) -> None:
    world = classroom.world
    material = world.add_material(classroom.instructor, classroom.course)
    other = world.add_material(classroom.instructor, classroom.course, "Map")
    assert world.reject(classroom.outsider, MaterialRead(material, material)) is Outcome.NOT_ENROLLED
    assert world.reject(classroom.ann, MaterialRead(material, other)) is Outcome.UNKNOWN_REVISION
    assert world.reject(classroom.ann, MaterialRead(classroom.course, material)) is Outcome.UNKNOWN_MATERIAL
    world.accept(classroom.ann, MaterialRead(material, material))
    world.accept(classroom.ann, MaterialRead(material, material))
    assert materials.get_material(world.db, material, classroom.ann)[0].readers == 1


def test_unknown_course_or_material_is_rejected(classroom: Classroom) -> None:
    world, instructor = classroom.world, classroom.instructor
    commands: dict[Command, Outcome] = {
        CourseEdit(5, 5, Course("X", "", "")): Outcome.UNKNOWN_COURSE,
        CourseArchive(5, True): Outcome.UNKNOWN_COURSE,
        CourseEnrol(5, (classroom.ann,)): Outcome.UNKNOWN_COURSE,
        CourseUnenrol(5, (classroom.ann,)): Outcome.UNKNOWN_COURSE,
        CourseSetStaff(5, make_generation(instructor, number=2)): Outcome.UNKNOWN_COURSE,
        MaterialPublish(5, Material("X", make_file_set())): Outcome.UNKNOWN_COURSE,
        MaterialEdit(5, 5, Material("X", make_file_set())): Outcome.UNKNOWN_MATERIAL,
        MaterialArchive(5, True): Outcome.UNKNOWN_MATERIAL,
    }
    assert {command: world.reject(instructor, command) for command in commands} == commands


def test_work_due_while_a_course_was_archived_does_not_become_missing(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(ADMIN, CourseArchive(classroom.course, True))
    world.now += 30 * DAY
    world.accept(classroom.instructor, CourseArchive(classroom.course, False))
    (status,) = list_student_statuses(world.db, classroom.ann)
    assert enforced_due(status.due, status.absences) == NO_DUE_DATE
    assert enforced_due(world.now + DAY, status.absences) == world.now + DAY

"""What a staff laptop prefetches, and its role in the cluster."""

from msgspec.structs import replace

from lms_desktop.school.courses.assignments import AssignmentArchive
from lms_desktop.school.courses.drafts import DraftSave
from lms_desktop.school.grading.offline import grading_file_sizes
from lms_desktop.school.machines.machines import list_machines
from lms_desktop.school.schema import AttachedBlob
from tests.school.world import ADMIN, Classroom, World, fake_encrypted_item, seed


def test_current_versions_of_the_graders_active_assignments_come_first(classroom: Classroom) -> None:
    world, assignment = classroom.world, classroom.assignment

    def submit(student: int, name: str, replaces: int | None = None) -> int:
        return world.accept(
            student, replace(world.make_submission(assignment, replaces), manifest=seed(name))
        )

    submit(classroom.bo, "other")
    submit(classroom.ann, "new", submit(classroom.ann, "old"))
    assert list(grading_file_sizes(world.db, classroom.instructor)) == [*map(seed, ("new", "other", "old"))]
    assert grading_file_sizes(world.db, classroom.ann) == grading_file_sizes(world.db, ADMIN) == {}
    world.accept(classroom.instructor, AssignmentArchive(assignment, True))
    assert grading_file_sizes(world.db, classroom.instructor) == {}


def test_laptops_leave_the_storage_role_to_later_machines(world: World) -> None:
    token = world.add_token(uses=5)
    for name in "BCDEF":
        world.accept(token, replace(world.make_join(token, name), laptop=name in "BC"))
    assert [row.name for row in list_machines(world.db)[1:] if row.storage_node] == ["D", "E"]


def test_files_that_belong_to_no_assignment_are_prefetched(classroom: Classroom) -> None:
    blob = AttachedBlob(seed("a draft's files"), 2_000)
    classroom.world.accept(
        classroom.instructor, DraftSave(classroom.course, None, fake_encrypted_item(), None, blob)
    )
    assert grading_file_sizes(classroom.world.db, classroom.instructor) == {seed("a draft's files"): 2_000}

"""What a student may see through the gateway."""

from lms_desktop.school.courses.courses import CourseUnenrol
from lms_desktop.school.remote import Viewer
from tests.school.world import Classroom


def test_a_former_student_sees_only_the_assignments_that_they_submitted(classroom: Classroom) -> None:
    world, ann = classroom.world, classroom.ann
    other = world.add_assignment(classroom.instructor, classroom.course)
    world.accept(ann, world.make_submission(classroom.assignment))
    assert Viewer(world.db, ann).assignments == {classroom.assignment, other}
    world.accept(classroom.instructor, CourseUnenrol(classroom.course, (ann,)))
    assert Viewer(world.db, ann).assignments == {classroom.assignment}

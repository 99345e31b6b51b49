"""What the end of a school year would leave unfinished."""

from lms_desktop.school.courses.assignments import AssignmentArchive
from lms_desktop.school.rollover.promotions import list_unreleased_counts
from tests.school.world import Classroom


def test_year_end_counts_first_and_later_drafts_but_not_released_grades(classroom: Classroom) -> None:
    world, staff, essay = classroom.world, classroom.instructor, classroom.assignment

    def drafts() -> int:
        (row,) = list_unreleased_counts(world.db)
        return row.drafts

    world.accept(classroom.bo, world.make_submission(essay))
    assert drafts() == 0
    grade = world.draft_grade(staff, essay, classroom.ann)
    assert drafts() == 1
    world.release_grades(staff, essay, grade)
    assert drafts() == 0
    world.draft_grade(staff, essay, classroom.ann, replaces=grade)
    assert drafts() == 1


def test_year_end_ignores_the_draft_grades_of_an_archived_assignment(classroom: Classroom) -> None:
    world = classroom.world
    world.draft_grade(classroom.instructor, classroom.assignment, classroom.ann)
    world.accept(classroom.instructor, AssignmentArchive(classroom.assignment, True))
    (course,) = list_unreleased_counts(world.db)
    assert course.drafts == 0

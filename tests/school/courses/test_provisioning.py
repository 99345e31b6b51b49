"""Courses that the office creates for their teachers."""

from msgspec.structs import replace

from lms_desktop.school.cohorts.cohorts import CohortCreate, CohortSave
from lms_desktop.school.courses.courses import Course, CourseSetGroup, CourseSetStaff
from lms_desktop.school.gradebook.calendar import CalendarSave, YearFinish
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.rollover.promotions import RolloverSave, StudentClasses, list_promotions
from lms_desktop.school.rollover.provisioning import CourseProvision
from lms_desktop.school.years import SchoolYear
from tests.school.world import ADMIN, Classroom, bank_comment, fake_encrypted_item, make_generation

YEARS = CalendarSave((SchoolYear(1, "First", 100, 399), SchoolYear(2, "Second", 465, 764)))


def test_nothing_is_encrypted_for_a_key_that_the_office_generated(classroom: Classroom) -> None:
    world = classroom.world
    teacher = classroom.instructor
    course = world.accept(ADMIN, CourseProvision(Course("Art", "", ""), make_generation(teacher), 0))

    def write_with(generation: int) -> Outcome:
        item = fake_encrypted_item()
        item = replace(item, staff=replace(item.staff, key=generation), student=None)
        return world.dry_run(teacher, bank_comment(course, None, item))

    assert write_with(1) is Outcome.PROVISIONAL_KEY
    group = CourseSetGroup(course, None, "Monday", (), make_generation())
    assert world.dry_run(teacher, group) is Outcome.PROVISIONAL_KEY
    world.accept(ADMIN, CourseSetStaff(course, make_generation(teacher, number=2)))
    world.accept(teacher, CourseSetStaff(course, make_generation(teacher, number=3)))
    assert write_with(2) is Outcome.PROVISIONAL_KEY
    assert write_with(3) == 0


def test_two_administrators_cannot_both_create_a_successor(classroom: Classroom) -> None:
    world = classroom.world
    world.accept(ADMIN, YEARS)
    command = CourseProvision(
        Course("Art", "", ""), make_generation(classroom.instructor), 2, classroom.course
    )
    world.accept(ADMIN, command)
    assert world.dry_run(ADMIN, command) is Outcome.ALREADY_EXISTS


def test_a_promotion_is_tentative_until_confirmed_and_stays_in_its_year(classroom: Classroom) -> None:
    world = classroom.world
    student = classroom.outsider
    world.accept(ADMIN, YEARS)
    cohort = world.accept(ADMIN, CohortCreate("8A", (), 2))
    promotion = RolloverSave(2, students=(StudentClasses(student, (cohort,)),))
    assert world.dry_run(ADMIN, replace(promotion, year=1)) is Outcome.UNKNOWN_COHORT
    world.accept(ADMIN, promotion)
    assert list_promotions(world.db, 2) == [StudentClasses(student, (cohort,))]
    world.accept(ADMIN, CohortSave(cohort, "8A", (student,), ()))
    assert list_promotions(world.db, 2) == [StudentClasses(student, ())]
    world.accept(ADMIN, YearFinish(2))
    assert world.dry_run(ADMIN, promotion) is Outcome.YEAR_FINISHED

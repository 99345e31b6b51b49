"""The rules for school years, and for the classes and courses that belong to them."""

import pytest
from msgspec.structs import replace

from lms_desktop.assessment.grading_scheme import Holiday
from lms_desktop.school.cohorts.cohorts import (
    CohortCreate,
    CohortDelete,
    CohortLink,
    CohortSave,
    list_cohorts,
    list_year_cohorts,
)
from lms_desktop.school.cohorts.membership_dates import MembershipCorrect
from lms_desktop.school.courses.courses import CourseArchive, CourseRow, get_course, is_enrolled
from lms_desktop.school.courses.memberships import MembershipPeriod
from lms_desktop.school.deadlines import to_local
from lms_desktop.school.gradebook.calendar import CalendarSave, CourseSetYears, YearFinish
from lms_desktop.school.gradebook.terms import SchoolTerm, TermsSave
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonSetActive
from lms_desktop.school.report_cards.closed_terms import TermClose, list_closed_terms
from lms_desktop.school.report_cards.term_reports import TermReport
from lms_desktop.school.year_files import list_course_years
from lms_desktop.school.years import (
    MAX_YEARS,
    SchoolYear,
    current_year,
    list_years,
    utc_day,
    year_of_cohort,
    year_of_term,
    years_of_course,
)
from tests.school.world import ADMIN, DAY, START, Classroom, bank_comment, fake_encrypted_item

THIS_YEAR = 9
NEXT_YEAR = 4


class School:
    """A classroom in the middle of a year, whose class 7A takes its course. Next year has been added."""

    def __init__(self, room: Classroom) -> None:
        self.room = room
        self.world = room.world
        today = to_local(self.world.now, "UTC").toordinal()
        self.year = SchoolYear(THIS_YEAR, "This", today - 150, today + 150)
        self.following = SchoolYear(NEXT_YEAR, "Next", today + 214, today + 514)
        self.term = SchoolTerm(7, "This", "Autumn", self.year.first, today)
        self.cohort = self.world.accept(ADMIN, CohortCreate("7A", (room.outsider,)))
        self.world.accept(ADMIN, CohortLink(room.course, self.cohort, True))
        self.world.accept(
            ADMIN, CalendarSave((self.year, self.following), (self.term,), default_year=THIS_YEAR)
        )

    def course(self, course_id: int = 0) -> CourseRow:
        return get_course(self.world.db, course_id or self.room.course, ADMIN)[0]

    def add_next_class(self) -> int:
        return self.world.accept(ADMIN, CohortCreate("8A", (self.room.outsider,), NEXT_YEAR))


@pytest.fixture
def school(classroom: Classroom) -> School:
    return School(classroom)


def test_the_current_year_is_the_first_that_is_neither_over_nor_finished() -> None:
    first = SchoolYear(1, "A", 100, 199)
    second = SchoolYear(2, "B", 300, 399)
    for day, expected in ((1, first), (199, first), (200, second), (999, second)):
        assert current_year([first, second], day) == expected
    assert current_year([replace(first, finished=True), second], first.first) == second
    assert current_year([replace(first, finished=True)], first.first) is None


def test_an_inconsistent_calendar_is_rejected(school: School) -> None:
    year = school.year
    for command, expected in (
        (CalendarSave((replace(year, last=school.following.first),)), Outcome.YEARS_OVERLAP),
        (CalendarSave((replace(school.following, name=year.name),)), Outcome.DUPLICATE),
        (CalendarSave((replace(year, last=year.first - 1),)), Outcome.INVALID),
        (CalendarSave((replace(year, holidays=(Holiday(1, 2),)),)), Outcome.INVALID),
        (CalendarSave((replace(year, finished=True),)), Outcome.INVALID),
        (CalendarSave((replace(year, name="Renamed"),)), Outcome.TERM_OUTSIDE_YEAR),
        (TermsSave((replace(school.term, last=year.last + 1),)), Outcome.TERM_OUTSIDE_YEAR),
        (CalendarSave(removed=(THIS_YEAR,)), Outcome.YEAR_IN_USE),
        (CalendarSave((SchoolYear(9, "Old", 100, 199, finished=True),)), Outcome.INVALID),
        (CalendarSave(default_year=99), Outcome.UNKNOWN_YEAR),
        (CohortCreate("9A", (), 99), Outcome.UNKNOWN_YEAR),
    ):
        assert school.world.reject(ADMIN, command) is expected


def test_a_taught_year_cannot_be_reused_for_the_next_one(school: School) -> None:
    school.world.accept(ADMIN, CalendarSave(removed=(NEXT_YEAR,)))
    year = replace(school.following, id=THIS_YEAR)
    term = replace(school.term, year=year.name, first=year.first, last=year.last)
    assert school.world.reject(ADMIN, CalendarSave((year,), (term,))) is Outcome.YEAR_IN_USE


def test_a_year_that_was_typed_in_the_past_can_be_corrected(classroom: Classroom) -> None:
    today = utc_day(classroom.world.now)
    year = SchoolYear(THIS_YEAR, "This", today - 365, today - 65)
    classroom.world.accept(ADMIN, CalendarSave((year,), default_year=THIS_YEAR))
    classroom.world.accept(ADMIN, CalendarSave((replace(year, first=today, last=today + 300),)))


def test_a_finished_year_cannot_change(school: School) -> None:
    world = school.world
    world.accept(ADMIN, YearFinish(THIS_YEAR))
    world.accept(ADMIN, CourseArchive(school.room.course, False))
    moved = replace(school.term, year="Next", first=school.following.first, last=school.following.last)
    for command in (
        TermsSave((moved,)),
        TermsSave((replace(school.term, deleted=True),)),
        TermsSave((SchoolTerm(8, "This", "Extra", school.year.last, school.year.last),)),
        CalendarSave((school.year,)),
        CalendarSave(removed=(THIS_YEAR,)),
        CohortSave(school.cohort, "7A", (school.room.ann,), ()),
        CohortCreate("7B", (), THIS_YEAR),
        CohortDelete(school.cohort),
        CohortLink(school.room.course, school.cohort, False),
        CourseSetYears(school.room.course, (NEXT_YEAR,)),
    ):
        assert world.reject(ADMIN, command) is Outcome.YEAR_FINISHED
    assert year_of_term(world.db, school.term.id) == THIS_YEAR
    world.accept(ADMIN, YearFinish(THIS_YEAR, finished=False))
    world.accept(ADMIN, CohortSave(school.cohort, "7 Blue", (), ()))


def test_finishing_closes_only_the_terms_that_have_begun(school: School) -> None:
    future = SchoolTerm(8, "This", "Summer", school.year.last, school.year.last)
    school.world.accept(ADMIN, TermsSave((future,)))
    school.world.accept(ADMIN, YearFinish(THIS_YEAR))
    assert [row.term for row in list_closed_terms(school.world.db)] == [school.term.id]


def test_finishing_leaves_what_was_prepared_for_next_year(school: School) -> None:
    world = school.world
    prepared = world.add_course(school.room.instructor)
    assert school.course(prepared).years == (THIS_YEAR,)
    world.accept(ADMIN, CourseSetYears(prepared, (NEXT_YEAR,)))
    assert world.reject(ADMIN, CohortLink(prepared, school.cohort, True)) is Outcome.WRONG_YEAR
    world.accept(ADMIN, CohortLink(prepared, school.add_next_class(), True))
    world.accept(ADMIN, YearFinish(THIS_YEAR))
    assert school.course().archived
    assert not school.course(prepared).archived
    assert [row.title for row in list_cohorts(world.db)] == ["8A"]
    assert [row.title for row in list_year_cohorts(world.db, THIS_YEAR)] == ["7A"]
    assert school.course(world.add_course(school.room.instructor)).year_name == "Next"


def test_a_continued_course_stays_open_and_follows_its_new_class(school: School) -> None:
    world = school.world
    room = school.room
    world.accept(room.instructor, CourseSetYears(room.course, (NEXT_YEAR, THIS_YEAR)))
    cohort = school.add_next_class()
    world.accept(ADMIN, CohortLink(room.course, cohort, True))
    world.accept(ADMIN, YearFinish(THIS_YEAR))
    assert school.course().years == (THIS_YEAR, NEXT_YEAR)
    assert not school.course().archived
    world.accept(ADMIN, CohortSave(cohort, "8A", (), (room.outsider,)))
    assert not is_enrolled(world.db, room.course, room.outsider)


def test_a_course_with_a_class_or_grades_cannot_move(school: School) -> None:
    world = school.world
    room = school.room
    move = CourseSetYears(room.course, (NEXT_YEAR,))
    assert world.reject(ADMIN, move) is Outcome.COURSE_HAS_CLASS
    world.accept(ADMIN, CohortLink(room.course, school.cohort, False))
    essay = world.add_assignment(room.instructor, room.course)
    world.release_grades(room.instructor, essay, world.draft_grade(room.instructor, essay, room.ann))
    assert world.reject(ADMIN, move) is Outcome.COURSE_HAS_GRADES
    world.accept(ADMIN, CourseSetYears(room.course, (THIS_YEAR, NEXT_YEAR)))
    assert world.reject(ADMIN, move) is Outcome.COURSE_HAS_GRADES


def test_a_reopened_course_of_a_finished_year_keeps_its_students(school: School) -> None:
    world = school.world
    room = school.room
    world.accept(ADMIN, YearFinish(THIS_YEAR))
    world.accept(ADMIN, CourseArchive(room.course, False))
    world.accept(ADMIN, PersonSetActive(room.outsider, False))
    assert is_enrolled(world.db, room.course, room.outsider)


def test_the_first_year_takes_the_courses_that_are_not_archived(classroom: Classroom) -> None:
    world = classroom.world
    archived = world.add_course(classroom.instructor)
    world.accept(ADMIN, CourseArchive(archived, True))
    School(classroom)
    world.accept(ADMIN, CalendarSave(default_year=NEXT_YEAR))
    assert years_of_course(world.db, classroom.course) == (THIS_YEAR,)
    assert years_of_course(world.db, archived) == ()


def test_files_of_a_two_year_course_belong_to_its_last_year(school: School) -> None:
    school.world.accept(ADMIN, CourseSetYears(school.room.course, (THIS_YEAR, NEXT_YEAR)))
    assert [row.year for row in list_course_years(school.world.db)] == [NEXT_YEAR]


def test_dates_in_a_finished_class_cannot_be_corrected(school: School) -> None:
    school.world.accept(ADMIN, YearFinish(THIS_YEAR))
    correction = MembershipCorrect(school.cohort, school.room.outsider, (MembershipPeriod(START),))
    assert school.world.reject(ADMIN, correction) is Outcome.YEAR_FINISHED


def test_deleting_all_years_gives_a_school_without_years(school: School) -> None:
    deleted = replace(school.term, deleted=True)
    school.world.accept(ADMIN, CalendarSave(terms=(deleted,), removed=(THIS_YEAR, NEXT_YEAR)))
    assert school.course().years == ()
    assert year_of_cohort(school.world.db, school.cohort) == 0


def test_a_finished_year_can_be_saved_unchanged_but_not_added_or_made_the_default(school: School) -> None:
    world = school.world
    world.accept(ADMIN, YearFinish(THIS_YEAR))
    world.accept(ADMIN, CalendarSave((replace(school.year, finished=True),)))
    assert world.reject(ADMIN, CalendarSave(default_year=THIS_YEAR)) is Outcome.YEAR_FINISHED
    assert world.reject(ADMIN, CalendarSave((SchoolYear(77, "Old", 1, 9, finished=True),))) is Outcome.INVALID


def test_the_number_of_years_is_limited(school: School) -> None:
    years = tuple(SchoolYear(day, str(day), day, day) for day in range(100, 100 + MAX_YEARS))
    assert school.world.reject(ADMIN, CalendarSave(years)) is Outcome.TOO_MANY_TERMS


def test_a_future_year_with_courses_can_be_postponed_and_other_holidays_stay(school: School) -> None:
    world = school.world
    year = replace(school.year, holidays=(Holiday(school.year.first, school.year.first),))
    world.accept(ADMIN, CalendarSave((year,)))
    world.accept(ADMIN, CourseSetYears(school.room.course, (THIS_YEAR, NEXT_YEAR)))
    later = replace(school.following, first=school.following.first + 200)
    world.accept(ADMIN, CalendarSave((later,)))
    assert list_years(world.db) == [year, later]


def test_a_started_year_without_courses_can_be_postponed(school: School) -> None:
    school.world.now += 220 * DAY
    school.world.accept(ADMIN, CalendarSave((replace(school.following, first=school.following.first + 200),)))


def test_a_course_gets_no_year_unless_a_default_is_given(classroom: Classroom) -> None:
    classroom.world.accept(ADMIN, CalendarSave((SchoolYear(THIS_YEAR, "This", 1, 9),)))
    classroom.world.accept(ADMIN, CalendarSave(default_year=THIS_YEAR))
    assert years_of_course(classroom.world.db, classroom.course) == (THIS_YEAR,)


def test_finishing_touches_neither_other_years_nor_archived_courses(school: School) -> None:
    world = school.world
    world.accept(ADMIN, YearFinish(NEXT_YEAR))
    assert not list_closed_terms(world.db)
    world.accept(ADMIN, CourseArchive(school.room.course, True))
    before = world.tables()["school_courses"]
    world.accept(ADMIN, YearFinish(THIS_YEAR))
    assert world.tables()["school_courses"] == before
    world.accept(ADMIN, CourseArchive(school.room.course, False))
    world.accept(ADMIN, YearFinish(NEXT_YEAR, finished=False))
    world.accept(ADMIN, YearFinish(NEXT_YEAR))
    assert not school.course().archived


def test_a_deleted_term_is_never_closed(school: School) -> None:
    world = school.world
    assert world.reject(ADMIN, TermClose((404,))) is Outcome.INVALID
    world.accept(ADMIN, TermsSave((replace(school.term, deleted=True),)))
    assert world.reject(ADMIN, TermClose((school.term.id,))) is Outcome.INVALID
    world.accept(ADMIN, YearFinish(THIS_YEAR))
    assert not list_closed_terms(world.db)


def test_an_active_course_can_drop_a_year_but_not_all(school: School) -> None:
    world = school.world
    course_id = school.room.course
    world.accept(ADMIN, CourseSetYears(course_id, (THIS_YEAR, NEXT_YEAR)))
    world.accept(ADMIN, CourseSetYears(course_id, (THIS_YEAR,)))
    assert school.course().years == (THIS_YEAR,)
    assert world.reject(ADMIN, CourseSetYears(course_id, ())) is Outcome.INVALID
    world.accept(ADMIN, CourseArchive(course_id, True))
    assert world.reject(ADMIN, CourseSetYears(course_id, (THIS_YEAR, NEXT_YEAR))) is Outcome.COURSE_ARCHIVED


def test_only_its_own_released_or_issued_grades_keep_a_course_in_its_year(school: School) -> None:
    world = school.world
    room = school.room
    staff = room.instructor
    world.release_grades(staff, room.assignment, world.draft_grade(staff, room.assignment, room.ann))
    issued, drafted = (world.add_course(staff, room.ann) for _course in range(2))
    world.draft_grade(staff, world.add_assignment(staff, drafted), room.ann)
    world.accept(staff, bank_comment(issued, None, fake_encrypted_item(), school.term.id))
    # A real report needs a class teacher, and this rule reads only the record's type and slot.
    world.db.execute("UPDATE school_records SET type = ?", (TermReport.TYPE,))
    assert world.reject(ADMIN, CourseSetYears(issued, (NEXT_YEAR,))) is Outcome.COURSE_HAS_GRADES
    world.accept(ADMIN, CourseSetYears(drafted, (NEXT_YEAR,)))

"""A question about a date is answered with that date's membership."""

from datetime import date

import pytest

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.merging import merge_saves
from lms_desktop.client.attendance.register import to_attendees
from lms_desktop.school.attendance.attendance import list_attendees
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.cohorts.cohorts import CohortCreate, CohortLink, CohortSave
from lms_desktop.school.cohorts.membership_dates import MembershipCorrect
from lms_desktop.school.courses.courses import (
    CourseArchive,
    CourseUnenrol,
    get_course,
    get_staff_key,
    is_enrolled,
)
from lms_desktop.school.courses.memberships import MembershipPeriod, list_membership_periods
from lms_desktop.school.deadlines import DAY, enforced_due, to_local
from lms_desktop.school.gradebook.calendar import CalendarSave
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonSetActive
from lms_desktop.school.records import RecordSave
from lms_desktop.school.report_cards.cards import ReportCard
from lms_desktop.school.report_cards.class_teachers import ClassTeachersSet
from lms_desktop.school.report_cards.closed_terms import TermClose
from lms_desktop.school.report_cards.seals import CardIssue, Seal
from lms_desktop.school.report_cards.term_reports import list_expected_reports, list_term_students
from lms_desktop.school.report_cards.tutor_groups import tutor_group_of
from lms_desktop.school.submissions.submission_status import list_gradebook_statuses
from lms_desktop.school.years import SchoolYear
from tests.school.world import ADMIN, START, Classroom, fake_encrypted_item

AUTUMN = 1
SPRING = 2


def midnight(number: int) -> int:
    return (START // DAY + number) * DAY


def day(number: int) -> date:
    return to_local(midnight(number), "UTC").date()


class Form:
    """Zoe's class takes the course, whose essay is due on day 3. Spring follows autumn on day 50."""

    def __init__(self, room: Classroom) -> None:
        self.room = room
        self.world = room.world
        self.db = room.world.db
        self.zoe = room.outsider
        autumn = SchoolTerm(AUTUMN, "Year", "Autumn", day(0).toordinal(), day(49).toordinal())
        spring = SchoolTerm(SPRING, "Year", "Spring", day(50).toordinal(), day(99).toordinal())
        year = SchoolYear(1, "Year", autumn.first, spring.last)
        self.world.accept(ADMIN, CalendarSave((year,), (autumn, spring), default_year=year.id))
        self.cohort, self.group = self.add_class(self.zoe)
        self.world.accept(ADMIN, CohortLink(room.course, self.cohort, True))

    def add_class(self, *students: int) -> tuple[int, int]:
        cohort = self.world.accept(ADMIN, CohortCreate("7A", students))
        group = self.world.add_course(self.room.other_instructor)
        self.world.accept(ADMIN, ClassTeachersSet(cohort, group, (self.room.other_instructor,)))
        return cohort, group

    def go_to(self, number: int) -> None:
        self.world.now = midnight(number)

    def leave(self) -> None:
        self.world.accept(ADMIN, CohortSave(self.cohort, "7A", (), (self.zoe,)))

    def join(self, student: int) -> None:
        self.world.accept(ADMIN, CohortSave(self.cohort, "7A", (student,), ()))

    def owes_essay(self, student: int) -> bool:
        (row,) = list_gradebook_statuses(self.db, (student,), (self.room.assignment,), (), True)
        return enforced_due(row.due, row.absences) == row.due

    def is_on_register(self, student: int, number: int) -> bool:
        attendees = to_attendees(list_attendees(self.db, self.room.course), "UTC")
        lesson = merge_saves(LessonKey(day(number)), ())
        return any(each.student == student and each.is_listed_in(lesson) for each in attendees)

    def groups(self, student: int) -> list[int]:
        return [tutor_group_of(self.db, student, term) for term in (AUTUMN, SPRING)]

    def autumn_subjects(self) -> list[tuple[int, int]]:
        return [(row.student, row.course) for row in list_expected_reports(self.db, self.group, midnight(50))]


@pytest.fixture
def form(classroom: Classroom) -> Form:
    return Form(classroom)


def test_correcting_a_class_repairs_its_courses_unless_they_have_other_dates(form: Form) -> None:
    dropped = form.world.add_course(form.room.instructor)
    form.world.accept(ADMIN, CohortLink(dropped, form.cohort, True))
    form.world.accept(ADMIN, CourseUnenrol(dropped, (form.zoe,)))
    form.go_to(2)
    form.leave()
    form.go_to(5)
    form.join(form.zoe)
    assert not form.owes_essay(form.zoe)
    assert not form.is_on_register(form.zoe, 4)
    own_dates = list_membership_periods(form.db, dropped, form.zoe)

    form.world.accept(ADMIN, MembershipCorrect(form.cohort, form.zoe, (MembershipPeriod(START),)))
    assert form.owes_essay(form.zoe)
    assert form.is_on_register(form.zoe, 4)
    assert list_membership_periods(form.db, dropped, form.zoe) == own_dates


def test_a_correction_changes_only_that_students_dates(form: Form) -> None:
    room = form.room
    form.go_to(9)
    form.world.accept(room.instructor, CourseUnenrol(room.course, (room.ann,)))
    before = form.world.tables()
    periods = (MembershipPeriod(midnight(-5), midnight(2)),)
    form.world.accept(room.instructor, MembershipCorrect(room.course, room.ann, periods))
    changed = {name for name, rows in form.world.tables().items() if rows != before[name]}
    assert changed == {"school_memberships", "school_audit"}
    assert not form.owes_essay(room.ann)
    assert [number for number in (-6, -5, 1, 2) if form.is_on_register(room.ann, number)] == [-5, 1]
    assert form.is_on_register(room.bo, -20), "the first roster still covers an earlier paper register"


def test_a_correction_cannot_add_or_remove_a_member(form: Form) -> None:
    room = form.room
    form.leave()
    form.go_to(9)
    still_in = (MembershipPeriod(START),)
    left = (MembershipPeriod(START, midnight(2)),)
    for author, command, outcome in (
        (ADMIN, MembershipCorrect(room.course, form.zoe, still_in), Outcome.MEMBERSHIP_CHANGED),
        (ADMIN, MembershipCorrect(room.course, room.ann, left), Outcome.MEMBERSHIP_CHANGED),
        (ADMIN, MembershipCorrect(form.cohort, room.ann, left), Outcome.NOT_A_STUDENT),
        (ADMIN, MembershipCorrect(room.course, room.ann, left + still_in), Outcome.INVALID),
        (ADMIN, MembershipCorrect(room.course, room.ann, (MembershipPeriod(midnight(10)),)), Outcome.INVALID),
        (room.other_instructor, MembershipCorrect(form.cohort, form.zoe, left), Outcome.NOT_ADMINISTRATOR),
    ):
        assert form.world.reject(author, command) is outcome


def test_a_deactivated_student_is_a_former_student_who_still_gets_that_terms_card(form: Form) -> None:
    form.go_to(2)
    form.world.accept(ADMIN, PersonSetActive(form.zoe, False))
    assert not is_enrolled(form.db, form.room.course, form.zoe)
    assert not form.owes_essay(form.zoe)
    assert [number for number in (1, 3) if form.is_on_register(form.zoe, number)] == [1]
    assert form.groups(form.zoe) == [form.group, 0]
    assert form.autumn_subjects() == [(form.zoe, form.room.course)]


def test_nobody_owes_an_erased_leaver_a_grade_or_a_card(form: Form) -> None:
    form.go_to(2)
    form.world.accept(ADMIN, PersonSetActive(form.zoe, False))
    form.world.accept(ADMIN, Purge((), "Requested", form.zoe))
    assert form.groups(form.zoe) == [0, 0]
    assert form.autumn_subjects() == []


def test_a_course_that_was_empty_at_a_terms_end_owes_later_students_no_grade(form: Form) -> None:
    course_id = form.world.add_course(form.room.instructor)
    for number, is_linked in ((1, True), (2, False), (60, True)):
        form.go_to(number)
        form.world.accept(ADMIN, CohortLink(course_id, form.cohort, is_linked))
    assert list_term_students(form.db, course_id, midnight(50)) == []


def test_reactivation_restores_enrolments_and_groups_but_not_the_time_away(form: Form) -> None:
    room = form.room
    group = form.world.add_group(room.instructor, room.course, [room.other_instructor], room.ann, form.zoe)
    for number, is_active in ((2, False), (5, True)):
        form.go_to(number)
        for student in (room.ann, form.zoe):
            form.world.accept(ADMIN, PersonSetActive(student, is_active))
    for student in (room.ann, form.zoe):
        assert is_enrolled(form.db, room.course, student)
        assert get_staff_key(form.db, room.course, student)[0].group == group
        assert not form.owes_essay(student)
    assert form.groups(form.zoe) == [form.group, form.group]
    form.leave()
    assert not is_enrolled(form.db, room.course, form.zoe)


def test_a_past_term_keeps_its_class_after_moves_and_archiving(form: Form) -> None:
    form.go_to(45)
    form.world.accept(ADMIN, CourseArchive(form.room.course, True))
    form.go_to(52)
    form.leave()
    _cohort, new_group = form.add_class(form.zoe)
    form.join(form.room.ann)
    form.world.accept(ADMIN, CourseArchive(form.group, True))
    assert form.groups(form.zoe) == [form.group, new_group]
    assert form.groups(form.room.ann) == [0, form.group]
    assert form.autumn_subjects() == [(form.zoe, form.room.course)]


def test_a_move_that_is_backdated_into_a_closed_term_keeps_her_subjects(form: Form) -> None:
    world = form.world
    new_class, new_group = form.add_class(form.room.ann)
    world.accept(ADMIN, CohortLink(world.add_course(form.room.instructor), new_class, True))
    form.go_to(52)
    card = RecordSave(ReportCard.TYPE, form.group, None, form.zoe, AUTUMN, None, fake_encrypted_item())
    world.accept(form.room.other_instructor, CardIssue.of(card, Seal(10**11, bytes(32), START)))
    world.accept(ADMIN, TermClose((AUTUMN,)))
    form.leave()
    world.accept(ADMIN, CohortSave(new_class, "7B", (form.zoe,), ()))

    world.accept(ADMIN, MembershipCorrect(form.cohort, form.zoe, (MembershipPeriod(START, midnight(30)),)))
    world.accept(ADMIN, MembershipCorrect(new_class, form.zoe, (MembershipPeriod(midnight(30)),)))
    assert form.groups(form.zoe) == [form.group, new_group]
    assert form.autumn_subjects() == [(form.zoe, form.room.course)]


def test_a_class_that_is_reused_keeps_its_earlier_tutor_group_for_earlier_terms(form: Form) -> None:
    form.go_to(52)
    form.world.accept(ADMIN, CourseArchive(form.group, True))
    new_group = form.world.add_course(form.room.instructor)
    form.world.accept(ADMIN, ClassTeachersSet(form.cohort, new_group, (form.room.instructor,)))
    assert form.groups(form.zoe) == [form.group, new_group]


def test_moving_to_a_class_without_a_teacher_does_not_send_grades_to_the_old_one(form: Form) -> None:
    form.go_to(10)
    form.leave()
    form.world.accept(ADMIN, CohortCreate("7B", (form.zoe,)))
    assert form.groups(form.zoe) == [0, 0]


def test_a_tutor_group_in_which_something_is_taught_stays_a_course(form: Form) -> None:
    assert get_course(form.db, form.group, form.zoe)[0].is_class_page
    form.world.add_material(form.room.other_instructor, form.group)
    assert not get_course(form.db, form.group, form.zoe)[0].is_class_page

"""A card's number belongs to one file, and a closed term changes only through corrections."""

from itertools import count
from typing import Any

import pytest
from msgspec.structs import replace

from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.cohorts.cohorts import CohortCreate, CohortSave
from lms_desktop.school.cohorts.membership_dates import MembershipCorrect
from lms_desktop.school.courses.assignments import AssignmentPublish
from lms_desktop.school.courses.courses import CourseEnrol
from lms_desktop.school.courses.memberships import MembershipPeriod
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.gradebook.calendar import CalendarSave, CourseSetYears
from lms_desktop.school.gradebook.terms import SchoolTerm, TermsSave
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.records import GroupItemKey, RecordDelete, RecordSave, list_records
from lms_desktop.school.report_cards.class_teachers import ClassTeachersClear, ClassTeachersSet
from lms_desktop.school.report_cards.closed_terms import TermClose, TermReopen
from lms_desktop.school.report_cards.seals import (
    REPORT_CARD,
    CardIssue,
    CardWithdraw,
    Seal,
    WithdrawalReason,
    find_seal,
    list_current_seals,
)
from lms_desktop.school.report_cards.term_reports import (
    IssuedGrade,
    TermCorrection,
    TermDraft,
    TermReport,
    list_current_reports,
)
from lms_desktop.school.schema import Command
from lms_desktop.school.years import SchoolYear, utc_day
from tests.school.sample_assignments import ESSAY
from tests.school.world import ADMIN, START, Classroom, fake_encrypted_item, seed

AUTUMN, SPRING, SUMMER, NEXT_AUTUMN = range(1, 5)
FIRST = 10**11
SECOND = FIRST + 1
TODAY = utc_day(START)
TERMS = (
    SchoolTerm(AUTUMN, "Year", "Autumn", TODAY, TODAY + 49),
    SchoolTerm(SPRING, "Year", "Spring", TODAY + 50, TODAY + 99),
    SchoolTerm(SUMMER, "Year", "Summer", TODAY + 100, TODAY + 149),
    SchoolTerm(NEXT_AUTUMN, "Next", "Autumn", TODAY + 365, TODAY + 399),
)


class Form:
    """Ann and Bo's class. One instructor teaches it and their course. Cards are numbered from `FIRST`."""

    def __init__(self, room: Classroom) -> None:
        self.room = room
        self.world = room.world
        self._codes = count(FIRST)
        years = SchoolYear(1, "Year", TODAY, TODAY + 149), SchoolYear(2, "Next", TODAY + 365, TODAY + 399)
        self.world.accept(ADMIN, CalendarSave(years, TERMS, default_year=1))
        self.cohort, self.group = self.add_class(room.ann, room.bo)

    def add_class(self, *students: int) -> tuple[int, int]:
        cohort = self.world.accept(ADMIN, CohortCreate("7A", students))
        group = self.world.add_course(self.room.instructor)
        self.world.accept(ADMIN, ClassTeachersSet(cohort, group, (self.room.instructor,)))
        return cohort, group

    def move_ann(self) -> None:
        self.world.accept(ADMIN, CohortSave(self.cohort, "7A", (), (self.room.ann,)))
        self.cohort, self.group = self.add_class(self.room.ann)

    def accept(self, command: Command) -> int:
        return self.world.accept(self.room.instructor, command)

    def reject(self, command: Command) -> Outcome:
        return self.world.reject(self.room.instructor, command)

    def close(self, term_id: int = AUTUMN) -> None:
        self.world.accept(ADMIN, TermClose((term_id,)))

    def record(self, record_type: str, **fields: Any) -> RecordSave:
        save = RecordSave(
            record_type, self.room.course, None, self.room.ann, AUTUMN, None, fake_encrypted_item()
        )
        return replace(save, **fields)

    def report(self, kind: type[TermReport] = TermReport, **fields: Any) -> RecordSave:
        return self.record(kind.TYPE, groups=(GroupItemKey(self.group, WrappedKey(1, b"key")),), **fields)

    def card(self, *reports: int, signed: int = 0, **fields: Any) -> CardIssue:
        code = next(self._codes)
        save = self.record(REPORT_CARD, course=self.group, parts=reports)
        return replace(CardIssue.of(save, Seal(code, seed(str(code)), signed or self.world.now)), **fields)

    def withdrawal(self, code: int) -> CardWithdraw:
        return CardWithdraw(self.group, code, WithdrawalReason.MISTAKE)

    def reinstate(self, code: int) -> None:
        self.accept(CardWithdraw(self.group, code, None))

    def erase_last(self) -> None:
        self.world.accept(ADMIN, Purge((self.world.index,), "Asked for"))

    def current(self) -> list[int]:
        return [seal.code for seal in list_current_seals(self.world.db, self.room.ann)]

    def readable_cards(self) -> int:
        return len(list_records(self.world.db, REPORT_CARD, 0, self.group, history=True))


@pytest.fixture
def form(classroom: Classroom) -> Form:
    return Form(classroom)


def test_a_withdrawal_is_audited_keeps_the_number_and_can_be_undone(form: Form) -> None:
    card = form.card()
    form.accept(card)
    assert f"signed report card {FIRST} for Ann Lee" in form.world.audit(1)[0].message
    form.accept(form.withdrawal(FIRST))
    assert form.world.audit(1)[0].message.endswith("because it has a mistake.")
    assert form.current() == []
    assert form.reject(card) is Outcome.DUPLICATE
    form.reinstate(FIRST)
    assert form.current() == [FIRST]
    assert form.readable_cards() == 1


def test_an_erased_card_keeps_only_its_number(form: Form) -> None:
    card = form.card()
    form.accept(card)
    form.erase_last()
    form.accept(form.withdrawal(FIRST))
    form.reinstate(FIRST)
    assert find_seal(form.world.db, FIRST) == []
    assert form.readable_cards() == 0
    assert form.world.db.execute("SELECT sha256 FROM school_cards").fetchall() == [(bytes(32),)]
    assert form.reject(card) is Outcome.DUPLICATE


def test_cards_are_neither_deleted_nor_pruned(form: Form) -> None:
    cards = [form.accept(form.card()) for _each in range(7)]
    assert form.reject(RecordDelete(form.group, (cards[0],))) is Outcome.INVALID
    assert form.readable_cards() == 7


def test_a_card_needs_a_seal_and_a_real_term(form: Form) -> None:
    form.world.accept(ADMIN, TermsSave((replace(TERMS[1], deleted=True),)))
    for command in (
        form.record(REPORT_CARD, course=form.group),
        form.card(seal=None),
        form.card(type=TermDraft.TYPE),
        form.card(slot=99),
        form.card(slot=SPRING),
        form.card(assignment=form.accept(AssignmentPublish(form.group, ESSAY))),
    ):
        assert form.reject(command) is Outcome.INVALID


def test_only_the_class_that_issued_a_card_withdraws_it(form: Form) -> None:
    form.accept(form.card())
    withdrawal = form.withdrawal(FIRST)
    assert form.world.reject(form.room.other_instructor, withdrawal) is Outcome.NOT_STAFF
    assert form.reject(replace(withdrawal, course=form.room.course)) is Outcome.UNKNOWN_ITEM


def test_a_card_names_only_its_students_reports_of_its_term(form: Form) -> None:
    for other in (form.report(student=form.room.bo), form.report(slot=SPRING), form.record(TermDraft.TYPE)):
        assert form.reject(form.card(form.accept(other))) is Outcome.CARD_REPORTS_CHANGED
    report = form.accept(form.report())
    form.accept(RecordDelete(form.room.course, (report,)))
    form.accept(form.card(report))


def test_a_card_that_arrives_after_its_successor_does_not_replace_it(form: Form) -> None:
    item = form.accept(form.card(signed=START + 99 * DAY))
    form.accept(form.card(signed=START - DAY))
    assert form.current() == [FIRST]
    form.accept(form.card(signed=START - DAY, replaces=item))
    assert form.current() == [FIRST + 2]
    form.accept(form.card(signed=START + 99 * DAY))
    form.world.now += DAY
    form.accept(form.card())
    assert form.current() == [FIRST + 4]


def test_a_closed_terms_card_is_replaced_once_for_each_correction(form: Form) -> None:
    report = form.accept(form.report())
    form.accept(form.card(report))
    form.close()
    assert form.reject(form.card(report)) is Outcome.CARD_FINAL
    assert form.reject(form.card()) is Outcome.CARD_REPORTS_CHANGED
    correction = form.accept(form.report(TermCorrection))
    assert form.reject(form.card(report, correction)) is Outcome.CARD_REPORTS_CHANGED
    form.accept(form.card(correction))
    assert form.reject(form.card(correction)) is Outcome.CARD_FINAL
    assert form.readable_cards() == 2


def test_a_resit_allows_new_cards_only_for_the_later_terms_of_its_year(form: Form) -> None:
    form.accept(CourseSetYears(form.group, (1, 2)))
    for term in TERMS:
        form.close(term.id)
        form.accept(form.card(slot=term.id))
    form.accept(form.report(TermCorrection, slot=SPRING))
    form.accept(form.card(slot=SUMMER))
    for term_id in (AUTUMN, SUMMER, NEXT_AUTUMN):
        assert form.reject(form.card(slot=term_id)) is Outcome.CARD_FINAL


def test_withdrawing_a_resit_allows_one_new_card_in_place_of_each_that_printed_it(form: Form) -> None:
    original = form.accept(form.report())
    for term_id in (AUTUMN, SPRING, SUMMER):
        form.close(term_id)
    resit = form.accept(form.report(TermCorrection))
    for other in (original, form.accept(form.report(TermCorrection, slot=SUMMER))):
        assert form.reject(form.card(other, slot=SPRING)) is Outcome.CARD_REPORTS_CHANGED
    form.accept(form.card(resit, slot=SPRING))
    assert form.reject(form.card(slot=SPRING)) is Outcome.CARD_FINAL
    form.accept(RecordDelete(form.room.course, (resit,)))
    assert form.reject(form.card(resit, slot=SPRING)) is Outcome.CARD_REPORTS_CHANGED
    form.accept(form.card(slot=SPRING))
    assert form.reject(form.card(slot=SPRING)) is Outcome.CARD_FINAL


def test_a_late_card_omits_erased_reports_and_those_sent_to_another_class(form: Form) -> None:
    form.accept(form.report())
    form.move_ann()
    form.accept(form.report(course=form.group))
    form.erase_last()
    form.close()
    form.accept(form.card())


def test_only_a_card_from_after_the_closing_can_be_withdrawn(form: Form) -> None:
    form.accept(form.card())
    form.close()
    form.reinstate(FIRST)
    assert form.reject(form.withdrawal(FIRST)) is Outcome.TERM_CLOSED
    form.accept(form.card(form.accept(form.report(TermCorrection))))
    form.accept(form.withdrawal(SECOND))
    assert form.current() == [FIRST]


def test_a_reinstatement_in_a_closed_term_can_be_undone(form: Form) -> None:
    form.accept(form.card())
    form.close(SPRING)
    form.accept(form.withdrawal(FIRST))
    form.close()
    form.reinstate(FIRST)
    assert form.current() == [FIRST]
    form.accept(form.withdrawal(FIRST))
    assert form.current() == []


def test_a_later_class_cannot_replace_a_closed_terms_card(form: Form) -> None:
    form.accept(form.card())
    form.close()
    correction = form.accept(form.report(TermCorrection))
    form.move_ann()
    assert form.reject(form.card(correction)) is Outcome.NO_TUTOR_GROUP


def test_a_report_needs_a_class_and_no_assignment(form: Form) -> None:
    form.close(SPRING)
    for report in (form.report(), form.report(TermCorrection, slot=SPRING)):
        assert form.reject(replace(report, assignment=form.room.assignment)) is Outcome.INVALID
    form.world.accept(ADMIN, ClassTeachersClear(form.cohort))
    assert form.reject(form.report()) is Outcome.NO_TUTOR_GROUP


def test_closing_makes_reports_final_but_not_drafts_or_corrections(form: Form) -> None:
    course_id = form.room.course
    draft = form.accept(form.record(TermDraft.TYPE))
    report = form.accept(form.report())
    assert form.reject(form.report(TermCorrection)) is Outcome.INVALID
    form.close()
    assert form.reject(form.report()) is Outcome.TERM_CLOSED
    assert form.reject(RecordDelete(course_id, (report,))) is Outcome.TERM_CLOSED
    form.accept(form.record(TermDraft.TYPE))
    form.accept(RecordDelete(course_id, (draft, form.accept(form.report(TermCorrection)))))
    assert [row.item for row in list_current_reports(form.world.db, course_id, (form.room.ann,))] == [report]


def test_a_student_gets_no_copy_of_a_grade_that_was_not_issued(form: Form) -> None:
    report = form.accept(form.report())
    copy = form.record(IssuedGrade.TYPE, content=fake_encrypted_item(student=1))
    assert form.reject(replace(copy, parts=(report + 1,))) is Outcome.RELEASE_OUTDATED
    form.accept(replace(copy, parts=(report,)))


def test_a_students_copy_of_a_closed_grade_is_written_once(form: Form) -> None:
    copy = form.record(IssuedGrade.TYPE, parts=(form.accept(form.report()),))
    form.accept(copy)
    form.close()
    assert form.reject(copy) is Outcome.TERM_CLOSED
    assert form.reject(replace(copy, parts=())) is Outcome.TERM_CLOSED
    correction = form.accept(form.report(TermCorrection))
    assert form.reject(copy) is Outcome.TERM_CLOSED
    later = form.accept(replace(copy, parts=(correction,)))
    assert form.reject(RecordDelete(form.room.course, (later,))) is Outcome.TERM_CLOSED


def test_a_later_enrolment_adds_no_subject_to_a_closed_term(form: Form) -> None:
    physics = form.world.add_course(form.room.instructor)
    form.accept(CourseEnrol(physics, (form.room.bo,)))
    form.close()
    form.accept(CourseEnrol(physics, (form.room.ann,)))
    form.accept(MembershipCorrect(physics, form.room.ann, (MembershipPeriod(START - DAY),)))
    form.close()
    form.close(SPRING)
    correction = form.report(TermCorrection, course=physics)
    assert form.reject(correction) is Outcome.NOT_TAUGHT_IN_TERM
    form.world.accept(ADMIN, TermReopen(AUTUMN))
    form.close()
    form.accept(correction)


def test_another_years_course_corrects_only_the_grades_that_it_issued(form: Form) -> None:
    form.accept(CourseSetYears(form.room.course, (2,)))
    form.accept(form.report())
    form.close()
    form.accept(form.report(TermCorrection))
    assert form.reject(form.report(TermCorrection, student=form.room.bo)) is Outcome.NOT_TAUGHT_IN_TERM


def test_a_card_that_names_a_report_is_not_the_students_copy_of_it(form: Form) -> None:
    report = form.accept(form.report(course=form.group))
    form.accept(form.card(report))
    form.close()
    form.accept(form.record(IssuedGrade.TYPE, course=form.group, parts=(report,)))

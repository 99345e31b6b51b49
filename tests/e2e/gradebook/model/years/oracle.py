"""Predicts a school's classes, totals, attendance, cards and key holders, without using the product.

Two rules decide most of it. A closed term changes only through a correction or an erasure, and a question
about a date is answered with that date's membership. Totals are in hundredths of a per cent.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from datetime import date
from fractions import Fraction
from functools import singledispatchmethod
from typing import NamedTuple

from tests.e2e.gradebook.model.oracle import round_half_up
from tests.e2e.gradebook.model.years import actions
from tests.e2e.gradebook.model.years.actions import (
    ANSWER_KEY,
    DAY,
    QUESTION_POINTS,
    Assignment,
    Course,
    Dates,
    Group,
    Mark,
    SchoolClass,
    Term,
)

NEXT_CLASS = {"7A": "8A", "8A": None}
"""The class to which each class moves up. The students of the last one leave."""
Weighted = tuple[int | None, int]
"""A total and its weight."""


class Attendance(NamedTuple):
    present: int = 0
    late: int = 0
    absent: int = 0
    excused: int = 0


class Report(NamedTuple):
    """A term grade as it was issued."""

    calculated: int | None
    override: int | None
    year_so_far: int | None
    missing: int
    attendance: Attendance
    coefficient: int

    @property
    def total(self) -> int | None:
        return self.calculated if self.override is None else self.override


class Card(NamedTuple):
    """A signed card. Its dictionaries are keyed by course title.

    Attributes:
        reports: None stands for "No grade yet".
        earlier: The total and coefficient that were issued in each of the year's earlier terms.
        years: The year's totals, which the first term's card does not have.
        means: One for each term up to the card's own, and then the year's.
        position: The place, the number of ranked students, and whether the place is shared.
    """

    name: str
    class_title: str
    teachers: dict[str, str]
    reports: dict[str, Report | None]
    earlier: dict[str, tuple[Weighted, ...]]
    attendance: Attendance
    years: dict[str, int | None]
    means: tuple[int | None, ...] = ()
    position: tuple[int, int, bool] | None = None


def _mean(totals: Iterable[Weighted]) -> int | None:
    pairs = [(total, weight) for total, weight in totals if total is not None]
    whole = sum(weight for _total, weight in pairs)
    return round_half_up(Fraction(sum(total * weight for total, weight in pairs), whole)) if pairs else None


def _weighted(report: Report | None) -> Weighted:
    return (report.total, report.coefficient) if report else (None, 100)


def _graded(card: Card) -> set[str]:
    return {title for title, report in card.reports.items() if report and report.total is not None}


def _rank(cards: dict[str, Card]) -> dict[str, Card]:
    """Give a position to each student who has a total in every subject in which a classmate has one."""
    counted = {title for card in cards.values() for title in _graded(card)}
    means = {student: card.means[-2] or 0 for student, card in cards.items() if _graded(card) == counted}
    if not counted or len(means) < 3 or any(None in card.reports.values() for card in cards.values()):
        return cards
    ranked = dict(cards)
    for student, mean in means.items():
        place = 1 + sum(other > mean for other in means.values())
        is_tied = sum(other == mean for other in means.values()) > 1
        ranked[student] = cards[student]._replace(position=(place, len(means), is_tied))
    return ranked


def _without_taken_places(cards: dict[str, Card], signed: dict[str, Card]) -> dict[str, Card]:
    """Remove each position whose place is on a classmate's signed card, unless the two were and are tied."""
    result = dict(cards)
    for student, card in cards.items():
        for holder, old in signed.items():
            if holder != student and card.position and old.position:
                place, _ranked, was_tied = old.position
                if place == card.position[0] and not (was_tied and cards[holder].position == card.position):
                    result[student] = card._replace(position=None)
    return result


def _correct(signed: Card, card: Card) -> Card:
    """Return a closed term's new card. It keeps its names, attendance and position."""
    position = signed.position if _graded(signed) <= _graded(card) else None
    if None in signed.reports.values():
        position = card.position
    return signed._replace(
        reports=card.reports, earlier=card.earlier, years=card.years, means=card.means, position=position
    )


@dataclass
class Book:
    """A course's content and grades.

    Attributes:
        submitted: The assignments that have received work, even if it has since been erased.
        issuers: The teacher who issued each of `reports`.
        bases: The total and weight of each term when each of `reports` was issued.
        last_edits: The edit of each type that applies now.
        lost_edits: Those that were replaced unseen. The teacher must be told until she has reviewed them.
    """

    assignments: tuple[Assignment, ...] = ()
    term_weights: tuple[int, ...] | None = None
    missing_as_zero: bool = False
    submitted: list[Assignment] = field(default_factory=list)
    work: dict[tuple[Assignment, str], str] = field(default_factory=dict)
    points: dict[tuple[Assignment, str], int] = field(default_factory=dict)
    reports: dict[tuple[Term, str], Report] = field(default_factory=dict)
    issuers: dict[tuple[Term, str], str] = field(default_factory=dict)
    bases: dict[tuple[Term, str], list[Weighted]] = field(default_factory=dict)
    coefficient: int = 100
    last_edits: dict[type, actions.RecordEdit] = field(default_factory=dict)
    lost_edits: dict[type, actions.RecordEdit] = field(default_factory=dict)

    def work_for(self, assignment: Assignment) -> dict[str, str]:
        """Return what each student submitted."""
        return {student: work for (each, student), work in self.work.items() if each == assignment}


def class_of(group: Group) -> SchoolClass:
    return group.school_class if isinstance(group, Course) else group


class Oracle:
    """The school as it should be after the actions that `apply` has been given.

    Attributes:
        closed: Everyone's name at the closing of each closed term.
        periods: When each student belonged to a class, and so to its courses.
        suspended: The students who left a class by being deactivated. They stay on its list.
        cards: Every version of a student's card for a term, oldest first.
    """

    def __init__(self) -> None:
        self.today = date.min
        self.terms: dict[Term, Dates] = {}
        self.closed: dict[Term, dict[str, str]] = {}
        self.finished: set[int] = set()
        self.archived: set[int] = set()
        self.names: dict[str, str] = {}
        self.staff: list[str] = []
        self.inactive: set[str] = set()
        self.erased: set[str] = set()
        self.keeper: str | None = None
        self.teachers: dict[Group, str] = {}
        self.periods: dict[SchoolClass, dict[str, list[Dates]]] = {}
        self.suspended: defaultdict[SchoolClass, set[str]] = defaultdict(set)
        self.books: dict[Course, Book] = {}
        self.marks: defaultdict[tuple[Group, str], dict[date, Mark]] = defaultdict(dict)
        self.cards: dict[tuple[Term, str], list[Card]] = {}
        self._ranks_cards = False
        self._corrected_since_card: dict[tuple[Term, str], set[tuple[Course, Term]]] = {}
        self._printed_earlier: dict[tuple[Term, str], dict[tuple[Course, Term], Weighted]] = {}

    # People and classes

    @property
    def students(self) -> list[str]:
        return [person for person in self.names if person not in self.staff]

    def terms_of(self, year: int) -> list[Term]:
        return [term for term in self.terms if term.year == year]

    def classes(self, year: int) -> list[SchoolClass]:
        return sorted(school_class for school_class in self.periods if school_class.year == year)

    def courses(self, year: int) -> list[Course]:
        return sorted(course for course in self.books if course.year == year)

    def members(self, group: Group, day: date = date.max) -> list[str]:
        """Return the students on a day or, by default, those who have not left."""
        periods = self.periods[class_of(group)]
        return [student for student in periods if any(own.contains(day) for own in periods[student])]

    def term_class(self, student: str, term: Term) -> SchoolClass | None:
        """Return the class that makes a student's card, which is her last class during the term."""
        if student in self.erased:
            return None
        for course in self.courses(term.year):
            if term in self.closed and (term, student) in self.books[course].reports:
                return course.school_class
        dates = self.terms[term]
        overlapping = [
            (period.last, school_class)
            for school_class in self.classes(term.year)
            for period in self.periods[school_class].get(student, ())
            if period.first <= dates.last and dates.first <= period.last
        ]
        return max(overlapping)[1] if overlapping else None

    def term_students(self, group: Group, term: Term) -> list[str]:
        return [student for student in self.students if self.term_class(student, term) == class_of(group)]

    def key_holders(self, group: Group) -> set[str]:
        """Return who can read what is written in a class or course from now on."""
        if self.keeper and isinstance(group, SchoolClass):
            return {self.teachers[group], self.keeper}
        return {self.teachers[group]}

    # Totals and attendance

    def due(self, year: int, assignment: Assignment) -> date:
        return self.terms[Term(year, assignment.term_number)].first + assignment.due_after * DAY

    def attendance(self, group: Group, term: Term, student: str) -> Attendance:
        counts: Counter[str] = Counter(
            mark
            for day, mark in self.marks[group, student].items()
            if self.terms[term].contains(day) and student in self.members(group, day)
        )
        return Attendance(**counts)

    def term_total(self, course: Course, term: Term, student: str) -> int | None:
        report = self.books[course].reports.get((term, student))
        if report and (term in self.closed or report.override is not None):
            return report.total
        return self._calculate(course, term, student)

    def year_total(self, course: Course, student: str) -> int | None:
        totals = [self.term_total(course, term, student) for term in self.terms_of(course.year)]
        return self._weigh(course, totals)

    def _missing(self, course: Course, term: Term, student: str) -> list[Assignment]:
        book = self.books[course]
        return [
            assignment
            for assignment in book.assignments
            if assignment.term_number == term.number
            and (assignment, student) not in book.points
            and (assignment, student) not in book.work
            and assignment.kind != "paper"
            and self.due(course.year, assignment) < self.today
            and student in self.members(course, self.due(course.year, assignment))
        ]

    def _calculate(self, course: Course, term: Term, student: str) -> int | None:
        book = self.books[course]
        scores = {
            assignment: points
            for (assignment, owner), points in book.points.items()
            if owner == student and assignment.term_number == term.number
        }
        if book.missing_as_zero:
            scores |= dict.fromkeys(self._missing(course, term, student), 0)
        possible = sum(assignment.points for assignment in scores)
        return round_half_up(Fraction(10_000 * sum(scores.values()), possible)) if scores else None

    def _weigh(self, course: Course, totals: list[int | None]) -> int | None:
        """Return the weighted mean of the totals of a year's first terms."""
        weights = self.books[course].term_weights or [1] * len(totals)
        return _mean(zip(totals, weights, strict=False))

    def _store_report(self, course: Course, term: Term, student: str, report: Report) -> None:
        book = self.books[course]
        book.reports[term, student] = report
        book.issuers[term, student] = self.teachers[course]
        totals = [
            self.term_total(course, each, student) for each in self.terms_of(term.year)[: term.number + 1]
        ]
        book.bases[term, student] = list(zip(totals, book.term_weights or [1] * len(totals), strict=False))
        if term in self.closed:
            for later in self.terms_of(term.year)[term.number + 1 :]:
                if (later, student) in self.cards:
                    self._corrected_since_card[later, student].add((course, term))

    def _card_year(self, book: Book, term: Term, student: str) -> int | None:
        """Return the year from the grades as they are issued now, by the weights of this term's report."""
        if term.number == 0 or (term, student) not in book.reports:
            return None
        totals = []
        for number, (total, weight) in enumerate(book.bases[term, student]):
            report = book.reports.get((Term(term.year, number), student))
            totals.append((report.total if report else total, weight))
        return _mean(totals)

    def _readable_earlier(self, signer: str, term: Term, student: str) -> dict[tuple[Course, Term], Weighted]:
        """Return the year's earlier grades that a signer can read, including those from another class.

        A subject's teacher can read that subject's grades. They count if she can read the whole term.
        """
        grades = {
            (course, earlier): _weighted(report)
            for course in self.courses(term.year)
            for (earlier, owner), report in self.books[course].reports.items()
            if owner == student and earlier < term
        }
        partly_hidden = {
            earlier
            for course, earlier in grades
            if signer not in self.key_holders(course) | self.key_holders(course.school_class)
        }
        return {
            (course, earlier): grade
            for (course, earlier), grade in grades.items()
            if signer in self.key_holders(course.school_class) or earlier not in partly_hidden
        }

    def _current_report(self, course: Course, term: Term, student: str, override: int | None) -> Report:
        calculated = self._calculate(course, term, student)
        totals = [
            self.term_total(course, earlier, student) for earlier in self.terms_of(term.year)[: term.number]
        ]
        totals.append(calculated if override is None else override)
        return Report(
            calculated=calculated,
            override=override,
            year_so_far=self._weigh(course, totals),
            missing=len(self._missing(course, term, student)),
            attendance=self.attendance(course, term, student),
            coefficient=self.books[course].coefficient,
        )

    def _current_card(self, school_class: SchoolClass, term: Term, student: str) -> Card:
        attendance = self.attendance(school_class, term, student)
        names = self.names | self.closed.get(term, {})
        card = Card(names[student], school_class.title, {}, {}, {}, attendance, {})
        for course, book in self.books.items():
            if course.school_class == school_class:
                earlier = [
                    book.reports.get((Term(term.year, number), student)) for number in range(term.number)
                ]
                issuer = book.issuers.get((term, student))
                card.teachers[course.title] = names[issuer] if issuer else self.names[self.teachers[course]]
                card.reports[course.title] = book.reports.get((term, student))
                card.earlier[course.title] = tuple(map(_weighted, earlier))
                card.years[course.title] = self._card_year(book, term, student)
        columns = [[own[number] for own in card.earlier.values()] for number in range(term.number)]
        columns.append(list(map(_weighted, card.reports.values())))
        columns.append(
            [(card.years[title], report.coefficient) for title, report in card.reports.items() if report]
        )
        return card._replace(means=tuple(map(_mean, columns)))

    # Actions

    @singledispatchmethod
    def apply(self, action: actions.Action) -> None:
        """Change the prediction as `action` should change the school."""
        raise NotImplementedError(action)

    @apply.register
    def _change_nothing(
        self,
        action: actions.Check
        | actions.CheckDocuments
        | actions.Refused
        | actions.ResetPassphrase
        | actions.ComputerAction,
    ) -> None:
        pass

    @apply.register
    def _go_to(self, action: actions.GoTo) -> None:
        assert action.day >= self.today
        self.today = action.day

    @apply.register
    def _add_year(self, action: actions.AddYear) -> None:
        self.terms |= {Term(action.year, number): dates for number, dates in enumerate(action.terms)}

    @apply.register
    def _hire(self, action: actions.Hire) -> None:
        self.names[action.teacher] = action.name
        self.staff.append(action.teacher)

    @apply.register
    def _hand_over(self, action: actions.HandOver) -> None:
        self.inactive.add(action.teacher)
        for group, teacher in self.teachers.items():
            if teacher == action.teacher:
                self.teachers[group] = action.successor

    @apply.register
    def _set_class_teacher(self, action: actions.SetClassTeacher) -> None:
        self.teachers[action.school_class] = action.teacher

    @apply.register
    def _set_records_keeper(self, action: actions.SetRecordsKeeper) -> None:
        self.keeper = action.person

    @apply.register
    def _import_roster(self, action: actions.ImportRoster) -> None:
        for row in action.rows:
            self.names[row.student] = row.name
            if row.class_title:
                self._join(row.student, SchoolClass(action.year, row.class_title))

    @apply.register
    def _move(self, action: actions.Move) -> None:
        self._join(action.student, action.target)

    def _join(self, student: str, school_class: SchoolClass) -> None:
        periods = self.periods.setdefault(school_class, {})
        if student not in self.members(school_class):
            self._leave(student, school_class.year)
            periods.setdefault(student, []).append(Dates(self.today, date.max))

    def _leave(self, student: str, year: int) -> None:
        for school_class in self.classes(year):
            if student in self.members(school_class):
                periods = self.periods[school_class][student]
                periods[-1] = Dates(periods[-1].first, self.today)

    @apply.register
    def _correct_dates(self, action: actions.CorrectDates) -> None:
        self.periods[action.school_class][action.student] = list(action.periods)

    @apply.register
    def _deactivate(self, action: actions.Deactivate) -> None:
        self.inactive.add(action.student)
        for school_class in self.periods:
            if school_class.year not in self.finished and action.student in self.members(school_class):
                self._leave(action.student, school_class.year)
                self.suspended[school_class].add(action.student)

    @apply.register
    def _reactivate(self, action: actions.Reactivate) -> None:
        self.inactive.remove(action.student)
        for school_class, students in self.suspended.items():
            if school_class.year not in self.finished and action.student in students:
                students.remove(action.student)
                self._join(action.student, school_class)

    @apply.register
    def _erase(self, action: actions.Erase) -> None:
        student = action.student
        self.erased.add(student)
        self.cards = {key: cards for key, cards in self.cards.items() if student not in key}
        for group in self.teachers:
            self.marks[group, student].clear()
        for book in self.books.values():
            book.work = {key: work for key, work in book.work.items() if student not in key}
            book.points = {key: points for key, points in book.points.items() if student not in key}
            book.reports = {key: report for key, report in book.reports.items() if student not in key}

    @apply.register
    def _rename(self, action: actions.Rename) -> None:
        self.names[action.person] = action.name

    @apply.register
    def _close_term(self, action: actions.CloseTerm) -> None:
        self.closed.setdefault(action.term, dict(self.names))

    @apply.register
    def _start_year(self, action: actions.StartYear) -> None:
        old_year = action.year - 1
        self.apply(actions.AddYear(action.year, action.terms))
        for old_class in self.classes(old_year):
            new_class = old_class.in_year(action.year)
            self.periods.setdefault(new_class, {})
            self.teachers.setdefault(new_class, action.teachers.get(old_class, self.teachers[old_class]))
        for old_course in self.courses(old_year):
            new_course = old_course.in_year(action.year)
            self.books.setdefault(new_course, Book())
            self.teachers.setdefault(new_course, action.teachers.get(old_course, self.teachers[old_course]))
        leavers = self._promote(action)
        if action.finishes:
            for term in self.terms_of(old_year):
                self.apply(actions.CloseTerm(term))
            self.finished.add(old_year)
            for student in leavers:
                self.apply(actions.Deactivate(student))

    def _promote(self, action: actions.StartYear) -> list[str]:
        """Place the students who have no class in the new year yet, and return those who leave."""
        placed = {student for new_class in self.classes(action.year) for student in self.members(new_class)}
        leavers = []
        for old_class in self.classes(action.year - 1):
            for student in self.members(old_class):
                if student in placed | self.inactive:
                    continue
                title = old_class.title if student in action.repeaters else NEXT_CLASS[old_class.title]
                if title:
                    self._join(student, SchoolClass(action.year, title))
                else:
                    leavers.append(student)
        return leavers

    @apply.register
    def _archive_year(self, action: actions.ArchiveYear) -> None:
        self.archived.add(action.year)

    @apply.register
    def _attach_year(self, action: actions.AttachYear) -> None:
        self.archived.remove(action.year)

    @apply.register
    def _sign_in(self, action: actions.SignIn) -> None:
        for course, book in self.books.items():
            if self.teachers[course] == action.teacher and not book.assignments:
                self._copy_into(course)

    @apply.register
    def _copy_course(self, action: actions.CopyCourse) -> None:
        copy = action.course.in_year(action.course.year + 1)
        self.teachers[copy] = self.teachers[action.course]
        self._copy_into(copy)

    def _copy_into(self, course: Course) -> None:
        source = self.books[course.in_year(course.year - 1)]
        published = tuple(each for each in source.assignments if not each.has_questions)
        self.books[course] = Book(published, source.term_weights, source.missing_as_zero)

    @apply.register
    def _create_course(self, action: actions.CreateCourse) -> None:
        self.teachers[action.course] = action.teacher
        self.books[action.course] = Book(action.assignments)

    @apply.register
    def _change_settings(self, action: actions.ChangeSettings) -> None:
        book = self.books[action.course]
        book.term_weights = action.term_weights
        book.missing_as_zero = action.missing_as_zero
        book.last_edits[type(action)] = action

    @apply.register
    def _name_quiz(self, action: actions.NameQuiz) -> None:
        self.books[action.course].last_edits[type(action)] = action

    @apply.register
    def _fall_behind(self, action: actions.FallBehind) -> None:
        """The later edit of a record applies. The other is lost, unless it had been undone."""
        book = self.books[action.course]
        seen = dict(book.last_edits)
        sides = (action.at_school, action.at_home)
        earlier, later = sides[::-1] if action.is_home_first else sides
        for edit in earlier:
            self.apply(edit)
        for kind, edit in book.last_edits.items():
            if edit != seen.get(kind) and any(isinstance(each, kind) for each in later):
                book.lost_edits[kind] = edit
        for edit in later:
            self.apply(edit)

    @apply.register
    def _review_replaced(self, action: actions.ReviewReplaced) -> None:
        book = self.books[action.course]
        for edit in book.lost_edits.values():
            if isinstance(edit, action.restored):
                self.apply(edit)
        book.lost_edits.clear()

    @apply.register
    def _grade(self, action: actions.Grade) -> None:
        for student, points in action.points.items():
            self.books[action.course].points[action.assignment, student] = points

    @apply.register
    def _publish_quiz(self, action: actions.PublishQuiz) -> None:
        self.books[action.course].assignments += (action.assignment,)

    @apply.register
    def _submit(self, action: actions.Submit) -> None:
        self.books[action.course].submitted.append(action.assignment)
        for student, work in action.work.items():
            self.books[action.course].work[action.assignment, student] = work

    @apply.register
    def _score_quiz(self, action: actions.ScoreQuiz) -> None:
        book = self.books[action.course]
        for student, answers in book.work_for(action.assignment).items():
            questions = zip(answers, ANSWER_KEY, QUESTION_POINTS, strict=True)
            earned = [points for answer, right, points in questions if answer == right]
            book.points[action.assignment, student] = sum(earned)

    @apply.register
    def _take_attendance(self, action: actions.TakeAttendance) -> None:
        for student, mark in action.marks.items():
            self.marks[action.group, student][self.today] = mark

    @apply.register
    def _issue_grades(self, action: actions.IssueGrades) -> None:
        book = self.books[action.course]
        for student in self.term_students(action.course, action.term):
            old = book.reports.get((action.term, student))
            if old and action.term in self.closed:
                continue
            override = old.override if old else None
            if student in action.overrides:
                override = 100 * action.overrides[student]
            report = self._current_report(action.course, action.term, student, override)
            if report != old:
                self._store_report(action.course, action.term, student, report)

    @apply.register
    def _resit(self, action: actions.Resit) -> None:
        book = self.books[action.course]
        key = (action.term, action.student)
        override = None if action.percent is None else 100 * action.percent
        report = self._current_report(action.course, action.term, action.student, override)
        if override is not None:
            report = book.reports[key]._replace(override=override, year_so_far=report.year_so_far)
        report = report._replace(coefficient=book.reports[key].coefficient)
        self._store_report(action.course, action.term, action.student, report)

    @apply.register
    def _rank_cards(self, action: actions.RankCards) -> None:
        self._ranks_cards = True

    @apply.register
    def _set_coefficient(self, action: actions.SetCoefficient) -> None:
        self.books[action.course].coefficient = action.coefficient
        self.books[action.course].last_edits[type(action)] = action

    @apply.register
    def _sign_cards(self, action: actions.SignCards) -> None:
        term = action.term
        students = self.term_students(action.school_class, term)
        cards = {student: self._current_card(action.school_class, term, student) for student in students}
        if self._ranks_cards:
            cards = _rank(cards)
        if term in self.closed:
            earlier_cards = {each: self.cards[term, each][-1] for each in cards if (term, each) in self.cards}
            cards = _without_taken_places(cards, earlier_cards)
        for student, card in cards.items():
            versions = self.cards.setdefault((term, student), [card])
            signed = versions[-1]
            earlier = self._readable_earlier(self.teachers[action.school_class], term, student)
            printed = self._printed_earlier.setdefault((term, student), earlier)
            corrected = self._corrected_since_card.setdefault((term, student), set()) & earlier.keys()
            if term in self.closed:
                has_resit = any(earlier[key][0] != printed.get(key, _weighted(None))[0] for key in corrected)
                is_outdated = has_resit or card.reports != signed.reports
            else:
                is_outdated = card._replace(name=signed.name, teachers=signed.teachers) != signed
                is_outdated |= any(earlier[key] != printed[key] for key in earlier.keys() & printed)
            if is_outdated:
                versions.append(_correct(signed, card) if term in self.closed else card)
                self._printed_earlier[term, student] = earlier
                self._corrected_since_card[term, student].clear()

    @apply.register
    def _grade_during_closing(self, action: actions.GradeDuringClosing) -> None:
        self.closed.setdefault(action.term, dict(self.names))
        self.apply(action.grade)

    @apply.register
    def _interrupted(
        self, action: actions.Interrupted | actions.During | actions.WhileOff | actions.Evening
    ) -> None:
        self.apply(action.action)

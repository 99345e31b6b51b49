"""Plan a rollover: which class becomes which, who repeats or leaves, and who teaches which course.

Each decision comes from the user's choices, or else from the ledger. A plan that is made without choices
therefore continues an interrupted rollover, and never undoes it. An earlier year's moves are not reused,
because they may have been meant for that year only.

The new year's classes are identified by title, because they may not exist yet.
"""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from datetime import date
from enum import Enum
from typing import Final

from lms_desktop.client.class_setup.class_teachers import is_run_by_one_person
from lms_desktop.client.cohorts.cohorts import titles_by_member
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.cohorts.cohorts import CohortRow
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.gradebook.terms import SchoolTerm
from lms_desktop.school.people.people import AccountRow, Role
from lms_desktop.school.rollover.provisioning import TeachingRow
from lms_desktop.school.years import SchoolYear

LEAVES: Final = ""
"""The target of a class whose students leave the school."""
_TITLES_SHOWN = 6


class Progression(Enum):
    """What happens to a student at the end of a year."""

    MOVES_UP = "moves_up"
    REPEATS = "repeats"
    LEAVES = "leaves"


@dataclass(frozen=True, slots=True)
class RolloverChoices:
    """What the user has changed in the preview.

    Attributes:
        classes: The title that each old class becomes, or `LEAVES`, by the old class's ID.
        students: By student ID.
        teachers: By the ID of an old course or class. A course without teachers is left out.
        calendar: The new year and its terms.
        finish: Whether to finish the old year too. None does so from its last day.
        levels: The school's levels, youngest first. They decide the moves that `classes` does not.
    """

    classes: Mapping[int, str] = field(default_factory=dict)
    students: Mapping[int, Progression] = field(default_factory=dict)
    teachers: Mapping[int, tuple[int, ...]] = field(default_factory=dict)
    calendar: tuple[SchoolYear, Sequence[SchoolTerm]] | None = None
    finish: bool | None = None
    levels: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class YearState:
    """A school year with what belongs to it. Unless `is_saved`, its dates are only a suggestion.

    Attributes:
        teaching: By course ID.
        tutor_groups: Course IDs by class ID.
    """

    year: SchoolYear
    is_saved: bool
    terms: Sequence[SchoolTerm]
    cohorts: Sequence[CohortRow]
    teaching: Mapping[int, TeachingRow]
    tutor_groups: Mapping[int, int]

    def class_teachers(self, cohort_id: int) -> tuple[int, ...]:
        """Return the IDs of a class's teachers."""
        row = self.teaching.get(self.tutor_groups.get(cohort_id, 0))
        return row.teachers if row else ()


@dataclass(frozen=True, slots=True)
class UnsignedCards:
    """How many report cards of a class and term have not been signed."""

    class_title: str
    term: SchoolTerm
    count: int


@dataclass(frozen=True, slots=True)
class RolloverState:
    """Everything that a plan depends on.

    Attributes:
        accounts: By person ID, in name order.
        moves: The stored `RolloverChoices.classes`.
        staffing: The stored `RolloverChoices.teachers`.
        promoted: The IDs of the students whom an earlier run has handled.
        successors: The IDs of the new year's courses, by the IDs of those that they succeed.
        unreleased: The numbers of unreleased grades, by course ID.
        unissued: For each open term that has begun, the numbers of missing term grades by course title.
    """

    today: date
    old: YearState
    new: YearState
    accounts: Mapping[int, AccountRow]
    courses: Sequence[CourseRow]
    moves: Mapping[int, str]
    staffing: Mapping[int, tuple[int, ...]]
    promoted: Collection[int]
    successors: Mapping[int, int]
    unsigned_cards: Sequence[UnsignedCards]
    unreleased: Mapping[int, int]
    unissued: Sequence[tuple[SchoolTerm, Mapping[str, int]]]

    @property
    def has_lone_teacher(self) -> bool:
        """Whether the user is the only member of staff, and so teaches classes with a new name too."""
        return is_run_by_one_person(list(self.accounts.values()))

    def names(self, people: Sequence[int]) -> str:
        """Return the names of these people, separated by commas."""
        return ", ".join(self.accounts[person].name for person in people)


class StaffingStatus(Enum):
    """Whether a course or a class teacher's page can be created."""

    READY = "ready"
    EXISTS = "exists"
    LEFT_OUT = "left_out"
    NEEDS_TEACHER = "needs_teacher"

    @property
    def label(self) -> str:
        return {
            StaffingStatus.READY: _("Ready"),
            StaffingStatus.EXISTS: _("Created"),
            StaffingStatus.LEFT_OUT: _("Left out"),
            StaffingStatus.NEEDS_TEACHER: _("Needs a teacher"),
        }[self]


@dataclass(frozen=True, slots=True)
class PlannedClass:
    """An old class and the title that it `becomes`. `teachers` take the new class with the old title.

    Unless `is_decided`, nobody has said where its students go, and the plan cannot be applied.
    """

    old: CohortRow
    becomes: str
    teachers: tuple[int, ...]
    status: StaffingStatus
    is_decided: bool

    @property
    def destination(self) -> str:
        """Where its students go, for display."""
        if not self.is_decided:
            return _("Not chosen yet")
        return self.becomes or _("They leave the school")


@dataclass(frozen=True, slots=True)
class PlannedStudent:
    """A student with the titles of her classes in both years. `is_saved` if the ledger already says so."""

    account: AccountRow
    old: tuple[str, ...]
    new: tuple[str, ...]
    is_saved: bool

    @property
    def progression(self) -> Progression:
        if not self.new:
            return Progression.LEAVES
        return Progression.REPEATS if set(self.new) <= set(self.old) else Progression.MOVES_UP


@dataclass(frozen=True, slots=True)
class PlannedCourse:
    """An old course, with the class titles and teachers of its successor."""

    old: CourseRow
    classes: tuple[str, ...]
    teachers: tuple[int, ...]
    status: StaffingStatus


@dataclass(frozen=True, slots=True)
class RolloverPlan:
    """What starting the next year would do. `year` and `terms` are those of the new year."""

    state: RolloverState
    choices: RolloverChoices
    year: SchoolYear
    terms: Sequence[SchoolTerm]
    classes: Sequence[PlannedClass]
    students: Sequence[PlannedStudent]
    courses: Sequence[PlannedCourse]
    finishes: bool

    @property
    def leavers(self) -> list[AccountRow]:
        """The active students who had a class, and have none in the new year."""
        return [student.account for student in self.students if student.account.active and not student.new]

    @property
    def returners(self) -> list[AccountRow]:
        """The deactivated leavers whose class turns out to stay at the school."""
        return [student.account for student in self.students if student.new and not student.account.active]

    @property
    def undecided(self) -> list[str]:
        """The titles of the classes whose move has not been chosen."""
        return [each.old.title for each in self.classes if not each.is_decided]

    @property
    def notable_moves(self) -> list[str]:
        """Messages that name the classes which leave or do not move up, and the students who return."""
        leaving = [each.old.title for each in self.classes if each.becomes == LEAVES]
        staying = [each.old.title for each in self.classes if each.becomes == each.old.title]
        messages = (
            (_("Classes that leave the school: {names}."), leaving),
            (_("Classes that keep their students: {names}."), staying),
            (_("Accounts that will be reactivated: {names}."), [row.name for row in self.returners]),
        )
        return [text.format(names=", ".join(names)) for text, names in messages if names]

    @property
    def unstaffed(self) -> list[str]:
        """A message for each class and course that has no teacher who can sign in."""
        titles = [each.old.title for each in self.classes if each.status is StaffingStatus.NEEDS_TEACHER]
        titles += [
            each.old.content.title for each in self.courses if each.status is StaffingStatus.NEEDS_TEACHER
        ]
        return [_("{title} needs a teacher who has signed in.").format(title=title) for title in titles]

    @property
    def unfinished_work(self) -> list[str]:
        """Messages about unsigned cards, unreleased grades and term grades that have not been issued."""
        lines = []
        for cards in self.state.unsigned_cards:
            text = ngettext(
                "{title}, {term}: {n} unsigned card", "{title}, {term}: {n} unsigned cards", cards.count
            )
            lines.append(text.format(title=cards.class_title, term=cards.term.name, n=cards.count))
        for course in self.courses:
            if count := self.state.unreleased.get(course.old.course):
                text = ngettext("{title}: {n} unreleased grade", "{title}: {n} unreleased grades", count)
                lines.append(text.format(title=course.old.content.title, n=count))
        for term, counts in self.state.unissued:
            for title, count in sorted(counts.items()):
                text = ngettext(
                    "{title}, {term}: {n} term grade not issued",
                    "{title}, {term}: {n} term grades not issued",
                    count,
                )
                lines.append(text.format(title=title, term=term.name, n=count))
        return lines

    @property
    def classes_to_set_up(self) -> list[str]:
        """The titles of new classes that inherit no courses or class teacher, as both follow a title."""
        new = self.state.new
        known = {row.title.casefold() for row in self.state.old.cohorts}
        known |= {
            row.title.casefold() for row in new.cohorts if row.courses or new.class_teachers(row.cohort)
        }
        targets = {title for student in self.students for title in student.new}
        return sorted(title for title in targets if title.casefold() not in known)

    @property
    def summary(self) -> str:
        if self.undecided:
            return _("Enter the order of your school's levels on the Classes tab.")
        progressions = [student.progression for student in self.students]
        counts = _("Moving up: {up}. Repeating: {repeat}. Leaving: {leave}. New courses: {courses}.").format(
            up=progressions.count(Progression.MOVES_UP),
            repeat=progressions.count(Progression.REPEATS),
            leave=progressions.count(Progression.LEAVES),
            courses=sum(course.status is StaffingStatus.READY for course in self.courses),
        )
        titles = self.classes_to_set_up
        if not titles:
            return counts
        text = _("Classes with a new name have no courses or class teacher until you add them: {titles}.")
        if self.state.has_lone_teacher:
            text = _("Classes with a new name have no courses until you add them: {titles}.")
        return f"{counts} {text.format(titles=summarize_names(titles, shown=_TITLES_SHOWN))}"


def parse_levels(text: str) -> tuple[str, ...]:
    """Split a list of levels at its commas or semicolons, and drop blank and repeated ones."""
    levels = [" ".join(part.split()) for part in re.split("[,;،，、]", text)]
    return tuple({level.casefold(): level for level in levels if level}.values())


def find_target(title: str, levels: Sequence[str]) -> str | None:
    """Return a class's title with its level replaced by the next one.

    If the title names several levels, the first counts, so that 1-2 becomes 2-2.

    Returns:
        `LEAVES` for the last level, or None if the title names no level.
    """
    matches = {index: match for index, level in enumerate(levels) if (match := _find_level(title, level))}
    if not matches:
        return None
    index = min(matches, key=lambda each: (matches[each].start(), -matches[each].end()))
    if index == len(levels) - 1:
        return LEAVES
    start, end = matches[index].span()
    return title[:start] + levels[index + 1] + title[end:]


def _find_level(title: str, level: str) -> re.Match[str] | None:
    """Find a level that is not part of a longer number or word: 1 is not in 10A, nor X in IX."""
    before, after = (r"\d" if edge.isdigit() else r"[^\W\d_]" for edge in (level[0], level[-1]))
    return re.search(f"(?<!{before}){re.escape(level)}(?!{after})", title, re.IGNORECASE)


def can_teach(account: AccountRow) -> bool:
    """Return whether a course key can be wrapped for this person now."""
    return (
        account.role is not Role.STUDENT
        and account.active
        and account.has_signed_in
        and not account.is_revoked
    )


def plan_rollover(state: RolloverState, choices: RolloverChoices) -> RolloverPlan:
    """Combine the user's choices with what the ledger holds."""
    year, terms = choices.calendar or (state.new.year, state.new.terms)
    classes = _plan_classes(state, choices)
    finishes = state.today >= state.old.year.last_day if choices.finish is None else choices.finish
    return RolloverPlan(
        state=state,
        choices=choices,
        year=year,
        terms=terms,
        classes=classes,
        students=_plan_students(state, choices, classes),
        courses=_plan_courses(state, choices),
        finishes=finishes,
    )


def _plan_classes(state: RolloverState, choices: RolloverChoices) -> list[PlannedClass]:
    existing = {row.title.casefold(): state.new.class_teachers(row.cohort) for row in state.new.cohorts}
    classes = []
    for row in state.old.cohorts:
        target = _choose_target(state, choices, row)
        becomes = row.title if target is None else " ".join(target.split())
        teachers = existing.get(row.title.casefold(), ())
        status = StaffingStatus.EXISTS
        if not teachers:
            teachers, status = _choose_teachers(
                state, choices, row.cohort, state.old.class_teachers(row.cohort)
            )
        classes.append(PlannedClass(row, becomes, teachers, status, is_decided=target is not None))
    return classes


def _choose_target(state: RolloverState, choices: RolloverChoices, row: CohortRow) -> str | None:
    candidates = (
        choices.classes.get(row.cohort),
        find_target(row.title, choices.levels),
        state.moves.get(row.cohort),
    )
    # A class that is in none of the levels, such as a choir, keeps its students.
    has_levels = any(find_target(each.title, choices.levels) is not None for each in state.old.cohorts)
    return next((target for target in candidates if target is not None), row.title if has_levels else None)


def _choose_teachers(
    state: RolloverState, choices: RolloverChoices, source: int, default: tuple[int, ...]
) -> tuple[tuple[int, ...], StaffingStatus]:
    wanted = choices.teachers.get(source, state.staffing.get(source, default))
    if not wanted:
        return (), StaffingStatus.LEFT_OUT
    accounts = [state.accounts[person] for person in wanted if person in state.accounts]
    # A teacher who was reset keeps her place, and gets the key from a colleague.
    staff = [row for row in accounts if row.active and row.has_signed_in and row.role is not Role.STUDENT]
    status = StaffingStatus.READY if any(map(can_teach, staff)) else StaffingStatus.NEEDS_TEACHER
    return tuple(row.person for row in staff), status


def _plan_students(
    state: RolloverState, choices: RolloverChoices, classes: Sequence[PlannedClass]
) -> list[PlannedStudent]:
    targets = {each.old.title: each.becomes for each in classes}
    stored_targets = {each.old.title: state.moves.get(each.old.cohort, each.becomes) for each in classes}
    continuing = {title for title, target in targets.items() if title == target}
    old_classes = titles_by_member(state.old.cohorts)
    new_classes = titles_by_member(state.new.cohorts)
    students = []
    for person, account in state.accounts.items():
        old = old_classes[person]
        if not (old and account.role is Role.STUDENT):
            continue
        current = set(new_classes[person])
        is_promoted = person in state.promoted
        follows_class = is_promoted and current == _move_up(old, stored_targets)
        left_by_mistake = follows_class and not current and bool(_move_up(old, targets))
        if not (account.active or left_by_mistake):
            continue
        choice = choices.students.get(person)
        if choice is Progression.LEAVES:
            new = set()
        elif choice is Progression.REPEATS:
            new = set(old)
        elif choice is Progression.MOVES_UP or follows_class:
            new = _move_up(old, targets)
        elif is_promoted or current - continuing:  # An earlier run or a roster has placed her.
            new = current
        else:
            new = current | _move_up(old, targets)
        students.append(
            PlannedStudent(account, tuple(old), tuple(sorted(new)), is_promoted and new == current)
        )
    return students


def _move_up(titles: Sequence[str], targets: Mapping[str, str]) -> set[str]:
    """Return a student's new classes. A class that merely continues does not keep a leaver at school."""
    if {targets[title] for title in titles if targets[title] != title} == {LEAVES}:
        return set()
    return {targets[title] for title in titles} - {LEAVES}


def _plan_courses(state: RolloverState, choices: RolloverChoices) -> list[PlannedCourse]:
    titles = {row.cohort: row.title for row in state.old.cohorts}
    courses = []
    for row in state.courses:
        teaching = state.old.teaching.get(row.course)
        if teaching is None or row.is_class_page or row.course in state.new.teaching:
            continue
        if row.course in state.successors:
            teachers = state.new.teaching[state.successors[row.course]].teachers
            status = StaffingStatus.EXISTS
        else:
            teachers, status = _choose_teachers(state, choices, row.course, teaching.teachers)
        classes = sorted(titles[cohort] for cohort in teaching.cohorts if cohort in titles)
        courses.append(PlannedCourse(row, tuple(classes), teachers, status))
    return courses

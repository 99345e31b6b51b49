"""What is a reason for concern, and what must not raise a false alarm."""

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest
from msgspec.structs import replace as replace_fields

from lms_desktop.assessment.grading_scheme import GradingScheme
from lms_desktop.assessment.scaling import UNSCALED
from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.register import AttendanceSummary
from lms_desktop.client.gradebook.book import (
    Gradebook,
    GradebookCell,
    GradebookLine,
    GradeItem,
    GradeMark,
    calculate_line,
)
from lms_desktop.client.students.concerns import Concerns, FallingTotal, find_concerns, list_missing_work
from lms_desktop.client.submissions.scores import Score
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow, GradingType, SubmissionType
from lms_desktop.school.courses.courses import Course, CourseRow
from lms_desktop.school.deadlines import DAY, to_local
from lms_desktop.school.gradebook.gradebook import FINAL_OVERRIDE

NOW = 20_000 * DAY
ZONE = "UTC"
COURSE = CourseRow(1, 1, Course("Biology", "", ""), False, 1, True, False, False, 1, 0, 0)
LENIENT = GradingScheme()
STRICT = GradingScheme(missing_as_zero=True)
EXEMPT = GradeMark(exempt=True)

Work = tuple[Assignment, GradebookCell]


def mark(percent: int) -> GradeMark:
    return GradeMark(score=Score(100 * percent, UNSCALED))


def unsubmitted(days_ago: int = 2, cell: GradebookCell | None = None, **content: Any) -> Work:
    return Assignment(
        "Work", "", None, NOW - days_ago * DAY, ZONE, 10_000, **content
    ), cell or GradebookCell()


def graded(percent: int, days_ago: int) -> Work:
    grade = mark(percent)
    cell = GradebookCell(grade, grade, record=1, submitted=True, released_at=NOW - days_ago * DAY)
    return unsubmitted(days_ago + 1, cell)


def calculate(
    *work: Work, scheme: GradingScheme = LENIENT, override: GradebookCell | None = None
) -> tuple[Gradebook, GradebookLine]:
    columns = [
        GradeItem("", 10_000, scheme.rule_for(n), AssignmentRow(1, n, n, content, False, False, 0, 0, n))
        for n, (content, _cell) in enumerate(work, 1)
    ]
    book = Gradebook(COURSE, scheme, None, (*columns, GradeItem("", 0, scheme.rule_for(FINAL_OVERRIDE))), ())
    cells = (*(cell for _content, cell in work), override or GradebookCell())
    return book, calculate_line(book, GradebookLine(1, "", "", cells), NOW)


def concerns(*work: Work, **options: Any) -> Concerns:
    return find_concerns(*calculate(*work, **options), None, now=NOW, zone=ZONE)


BASELINE = [graded(80, days_ago) for days_ago in (50, 45, 40)]


@pytest.mark.parametrize(
    ("work", "overdue"),
    [
        pytest.param(unsubmitted(), 1, id="past its due date"),
        pytest.param(unsubmitted(grading=GradingType.UNGRADED), 1, id="ungraded"),
        pytest.param(unsubmitted(28), 1, id="four weeks old"),
        pytest.param(unsubmitted(40, GradebookCell(extended=NOW - DAY)), 1, id="extension has ended"),
        pytest.param(unsubmitted(29), 0, id="older"),
        pytest.param(unsubmitted(-1), 0, id="not due yet"),
        pytest.param(unsubmitted(2, GradebookCell(extended=NOW + DAY)), 0, id="extended"),
        pytest.param(unsubmitted(2, GradebookCell(EXEMPT, EXEMPT)), 0, id="exempt or not assigned"),
        pytest.param(unsubmitted(2, GradebookCell(absences=((0, NOW - DAY),))), 0, id="joined later"),
        pytest.param(unsubmitted(submission_type=SubmissionType.NONE), 0, id="nothing to submit"),
        pytest.param(unsubmitted(2, GradebookCell(mark(70), mark(70), record=1)), 0, id="paper test"),
        pytest.param(unsubmitted(2, GradebookCell(mark(70), record=1, is_draft=True)), 0, id="draft grade"),
        pytest.param(unsubmitted(2, GradebookCell(is_held=True)), 0, id="waiting for staff to accept it"),
    ],
)
def test_overdue_work(work: Work, overdue: int) -> None:
    assert concerns(work) == Concerns(overdue)


def test_missing_work_includes_what_is_too_old_for_concern() -> None:
    missing = list_missing_work(*calculate(unsubmitted(90), unsubmitted(2)))
    assert [work.due for work in missing] == [NOW - 2 * DAY, NOW - 90 * DAY]


def test_former_students_and_archived_courses_raise_no_concern() -> None:
    book, line = calculate(unsubmitted())
    archived = replace(book, course=replace_fields(COURSE, archived=True))
    assert not find_concerns(archived, line, None, now=NOW, zone=ZONE)
    assert not find_concerns(book, line._replace(former=True), None, now=NOW, zone=ZONE)


@pytest.mark.parametrize(
    ("work", "fall"),
    [
        pytest.param([*BASELINE, graded(40, 1)], FallingTotal(8_000, 7_000), id="ten points"),
        pytest.param([*BASELINE, graded(41, 1)], None, id="less"),
        pytest.param([*BASELINE, graded(0, 29)], None, id="long ago"),
        pytest.param([graded(100, 3), graded(100, 2), graded(0, 1)], None, id="too few results"),
        pytest.param(
            [graded(0, 1), graded(80, 4), graded(80, 3), graded(80, 2)],
            FallingTotal(8_000, 6_000),
            id="new course",
        ),
        pytest.param([*BASELINE, unsubmitted(2, GradebookCell(mark(0), record=1))], None, id="draft"),
    ],
)
def test_falling_total(work: list[Work], fall: FallingTotal | None) -> None:
    assert concerns(*work).fall == fall


def test_zero_for_missing_work_is_a_fall_unless_staff_are_grading_it() -> None:
    assert concerns(*BASELINE, unsubmitted(), scheme=STRICT) == Concerns(1, fall=FallingTotal(8_000, 6_000))
    paper_test = unsubmitted(2, GradebookCell(mark(90), record=1, is_draft=True))
    assert not concerns(*BASELINE, graded(80, 1), paper_test, scheme=STRICT)


def test_overridden_or_unreadable_total_never_falls() -> None:
    work = [*BASELINE, graded(0, 1)]
    assert not concerns(*work, override=GradebookCell(mark(50), mark(50)))
    unreadable = GradeMark(unreadable=True)
    assert not concerns(*work, unsubmitted(2, GradebookCell(unreadable, unreadable, record=1)))


@pytest.mark.parametrize(
    ("marks", "expected"),
    [
        ({3: Mark.ABSENT, 2: Mark.PRESENT, 1: Mark.ABSENT}, Concerns(absent=2, lessons=3)),
        ({4: Mark.ABSENT, 3: Mark.EXCUSED, 2: Mark.LATE, 1: None}, Concerns()),
        ({29: Mark.ABSENT, 1: Mark.ABSENT}, Concerns()),
    ],
)
def test_absences(marks: dict[int, Mark | None], expected: Concerns) -> None:
    today = to_local(NOW, ZONE).date()
    recent = tuple((LessonKey(today - timedelta(days_ago)), value) for days_ago, value in marks.items())
    assert find_concerns(*calculate(), AttendanceSummary(marks=recent), now=NOW, zone=ZONE) == expected


def test_reasons_are_plain_words_and_add_up_for_the_ranking() -> None:
    found = Concerns(3, 2, 10, FallingTotal(7_800, 6_400))
    assert found.describe() == "3 overdue  ·  absent 2 of the last 10 lessons  ·  total fell from 78% to 64%"
    assert found.weight == 3 + 2 + 2


@pytest.mark.parametrize(
    ("percent", "pass_mark", "failing"),
    [(58, 6_000, 5_800), (0, 6_000, 0), (60, 6_000, None), (0, None, None)],
)
def test_total_below_the_pass_mark(percent: int, pass_mark: int | None, failing: int | None) -> None:
    found = concerns(graded(percent, 50), scheme=GradingScheme(pass_mark=pass_mark))
    assert found == Concerns(failing=failing)
    assert (found.weight > Concerns(overdue=1).weight) == (failing is not None)


def test_unreadable_grade_is_neither_a_zero_nor_failing() -> None:
    unreadable = GradeMark(unreadable=True)
    work = unsubmitted(2, GradebookCell(unreadable, unreadable, record=1))
    scheme = GradingScheme(missing_as_zero=True, pass_mark=6_000)
    _book, line = calculate(work, scheme=scheme)
    assert line.total is not None
    assert (line.unreadable, line.total.possible) == (True, 0)
    assert not concerns(work, scheme=scheme)

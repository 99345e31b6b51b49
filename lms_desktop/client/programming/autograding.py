"""Tests submissions in a staff member's app, and fills the rubric of their draft grades."""

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from enum import Enum, auto

from lms_desktop.assessment.rubrics import Criterion, Rubric
from lms_desktop.client.errors import ClientError, SignedOutError
from lms_desktop.client.grading.grading_list import GradingRow, load_grading_list, open_submission
from lms_desktop.client.grading.rubric_scores import manual_part
from lms_desktop.client.grading.rubrics.rubrics import save_criterion_scores
from lms_desktop.client.grading.version_choice import VersionChoice
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.programming.running import ProgramRunner, read_stored_program
from lms_desktop.client.programming.suites import CRITERION_IDS, find_stored_tests
from lms_desktop.client.records import load_record
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.tested_files import read_tested_files
from lms_desktop.i18n import _, ngettext
from lms_desktop.sandbox.autograder import CaseResult, CaseStatus, score, score_range
from lms_desktop.school.programming.code_tests import StaffCodeTests
from lms_desktop.school.submissions.submissions import SubmissionRow

_COMMENT_CHARS = 60
"""The length to which comments on test scores are padded, because nodes can see their length."""


class AutogradeState(Enum):
    """Whether a student's test results were saved in their draft grade and, if not, why."""

    SAVED = auto()
    MANUAL = auto()
    KEPT = auto()
    """Not saved: an earlier version's grade stays."""
    EDITED = auto()
    """A grader entered a different score for this submission. It is never replaced."""
    NOT_SAVED = auto()


@dataclass(frozen=True, slots=True)
class AutogradeLine:
    """A student's results from `tests`. `problem` says why there are none, or why they were not saved."""

    row: GradingRow
    state: AutogradeState
    results: tuple[CaseResult, ...] = ()
    problem: str = ""
    tests: StaffCodeTests | None = None


async def autograde_student(
    session: Session, runner: ProgramRunner, row: GradingRow, rubric: Rubric
) -> AutogradeLine:
    """Test a student's submission, and save the scores in their draft grade.

    A problem with this one student is returned in the result. Only errors that affect everyone are raised.
    """
    version = row.version_to_grade
    if version is None:
        return AutogradeLine(row, AutogradeState.MANUAL, problem=_("The grade is for no submission."))
    tests = await find_stored_tests(session, runner.suite, course=row.course, assignment=row.assignment)
    if tests is None:
        return AutogradeLine(row, AutogradeState.NOT_SAVED, problem=str(_changed_tests_error()))
    try:
        stored = await open_submission(session, version=version)
        submitted = await read_stored_program(stored)
        files = await read_tested_files(session, row.assignment, submitted, stored.run_marks)
    except SignedOutError:
        raise
    except ClientError as error:
        return AutogradeLine(row, AutogradeState.MANUAL, problem=str(error))
    line = AutogradeLine(row, AutogradeState.NOT_SAVED, tuple(await runner.test(files)), tests=tests)
    return await save_results(session, line, rubric)


async def save_results(
    session: Session, line: AutogradeLine, rubric: Rubric, *, overwrite: bool = False
) -> AutogradeLine:
    """Fill the tests' criteria in a draft, and return the line with its new state.

    `overwrite` replaces the scores that would otherwise be `AutogradeState.KEPT`.
    """
    try:
        return replace(line, state=await _save(session, line, rubric, overwrite))
    except SignedOutError:
        raise
    except ClientError as error:
        return replace(line, state=AutogradeState.NOT_SAVED, problem=str(error))


async def _save(session: Session, line: AutogradeLine, rubric: Rubric, overwrite: bool) -> AutogradeState:
    row, version = await _reload_row(session, line.row)
    stored = await load_record(session, StaffCodeTests, course=row.course, assignment=row.assignment)
    if line.tests != (stored and stored.content):
        raise _changed_tests_error()
    grade = row.latest_grade or GradeContent()
    replaces_grading = False
    if row.is_outdated:  # saving would pass the whole grade off as one for the new version
        replaces_grading = row.has_autosave or _has_manual_grading(grade) or _is_staff_decision(row, version)
        grade = GradeContent()
        row = row.with_choice(VersionChoice(version.submission))
    update = _compare_scores(grade, line.results, rubric)
    if update.scores:
        if replaces_grading and not overwrite:
            return AutogradeState.KEPT
        await save_criterion_scores(
            session,
            assignment=line.row.assignment,
            row=row,
            rubric=rubric,
            scores=update.scores,
            tests=line.tests,
        )
    if update.is_edited:
        return AutogradeState.EDITED
    return AutogradeState.SAVED if len(points_range(line.results, rubric)) == 1 else AutogradeState.MANUAL


def _changed_tests_error() -> ClientError:
    return ClientError(_("The tests have changed."), hint=_("Autograde again."))


async def _reload_row(session: Session, old: GradingRow) -> tuple[GradingRow, SubmissionRow]:
    """Return the student's current row and the version to grade. Raises unless that is the tested one."""
    grading_list = await load_grading_list(session, assignment=old.assignment, students=[old.student])
    row = next(iter(grading_list.rows), None)
    version = None if row is None else row.version_to_grade
    tested = old.version_to_grade
    if row is None or version is None or tested is None or version.submission != tested.submission:
        raise ClientError(_("The submission has changed."), hint=_("Autograde again."))
    if row.decryption_error:
        raise ClientError(row.decryption_error)
    return row, version


@dataclass(slots=True)
class _ScoreUpdate:
    """What test results would change in a grade.

    Attributes:
        scores: (points, comment) by ID, for the criteria that no grader has scored.
        is_edited: A grader's score differs from the tests'.
    """

    scores: dict[int, tuple[int | None, str]] = field(default_factory=dict)
    is_edited: bool = False


def _compare_scores(grade: GradeContent, results: Sequence[CaseResult], rubric: Rubric) -> _ScoreUpdate:
    manual, adjustment = manual_part(grade)
    has_typed_total = manual.points is not None
    update = _ScoreUpdate()
    for criterion, criterion_results in _by_criterion(results, rubric).items():
        points = score(criterion_results, criterion.points)
        selections = grade.rubric.selections(criterion) if grade.rubric else []
        existing = {selection.score(criterion) for selection in selections} - {None}
        is_scored_by_hand = any(
            not selection.automatic and selection.score(criterion) is not None for selection in selections
        )
        if has_typed_total or is_scored_by_hand:
            update.is_edited |= existing != {points}
        else:
            update.is_edited |= bool(adjustment) and existing != {points}
            comment = format_pass_count(criterion_results).ljust(_COMMENT_CHARS)
            update.scores[criterion.id] = (points, comment)
    return update


def _is_staff_decision(row: GradingRow, version: SubmissionRow) -> bool:
    """Return whether only staff, not the autograder, may make `version` the submission that counts.

    That is so if it is late, and could add a deduction, or if staff have already declined a newer version.
    """
    return version.is_late or row.saved_choice.declined not in (None, row.saved_choice.submission)


def _has_manual_grading(grade: GradeContent) -> bool:
    manual, adjustment = manual_part(grade)
    is_scored = any(entry.selection and not entry.selection.automatic for entry in grade.scores)
    return bool(adjustment or not manual.is_blank or is_scored)


def _by_criterion(results: Sequence[CaseResult], rubric: Rubric) -> dict[Criterion, list[CaseResult]]:
    return {
        criterion: group
        for criterion in rubric.criteria
        if (group := [result for result in results if CRITERION_IDS[result.case.hidden] == criterion.id])
    }


def points_range(results: Sequence[CaseResult], rubric: Rubric) -> tuple[int, ...]:
    """Return the hundredths of a point that results earn in a rubric.

    That is one value, the lowest and highest if staff must decide, or none if no criterion applies.
    """
    groups = _by_criterion(results, rubric).items()
    ranges = (score_range(group, criterion.points) for criterion, group in groups)
    return tuple(sorted({sum(bounds) for bounds in zip(*ranges, strict=True)}))


def format_pass_count(results: Sequence[CaseResult]) -> str:
    """Return a localised summary such as "3 of 4 tests passed"."""
    text = ngettext("{passed} of {total} test passed", "{passed} of {total} tests passed", len(results))
    if unsupported := sum(result.status is CaseStatus.UNSUPPORTED for result in results):
        text = _("{passed} of {total} passed, {unsupported} for staff to check")
    passed = sum(result.passed for result in results)
    return text.format(passed=passed, total=len(results), unsupported=unsupported)

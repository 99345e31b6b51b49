"""Tests submissions in a staff member's app, and fills the rubric of their draft grades."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto

from lms_desktop.assessment.rubrics import Criterion, Rubric
from lms_desktop.client.encryption import GradeContent
from lms_desktop.client.errors import ClientError, SignedOutError
from lms_desktop.client.grading.grades import GradingRow, load_grading_list, open_submission
from lms_desktop.client.grading.rubric_scores import manual_part
from lms_desktop.client.grading.rubrics import save_criterion_scores
from lms_desktop.client.grading.version_choice import VersionChoice
from lms_desktop.client.programming.running import ProgramRunner, read_stored_program
from lms_desktop.client.programming.suites import CRITERION_IDS
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, ngettext
from lms_desktop.sandbox.autograder import CaseResult, CaseStatus, score, score_range
from lms_desktop.school.submissions.submissions import SubmissionRow

_COMMENT_CHARS = 60
"""Comments are padded, because nodes can see their length."""


class AutogradeState(Enum):
    """What became of a student's results."""

    SAVED = auto()
    MANUAL = auto()
    KEPT = auto()
    """This submission already has another automatic score, or the grade of an earlier version stays."""
    EDITED = auto()
    """A grader entered a different score for this submission. It is never replaced."""
    NOT_SAVED = auto()


@dataclass(frozen=True, slots=True)
class AutogradeLine:
    """A student's results. `problem` says why there are none, or why they were not saved."""

    row: GradingRow
    state: AutogradeState
    results: tuple[CaseResult, ...] = ()
    problem: str = ""


async def autograde_student(
    session: Session, runner: ProgramRunner, row: GradingRow, rubric: Rubric
) -> AutogradeLine:
    """Test a student's submission and save the scores. Raises only if nobody can be graded."""
    version = row.version_to_grade
    if version is None:
        return AutogradeLine(row, AutogradeState.MANUAL, problem=_("The grade is for no submission."))
    try:
        files = await read_stored_program(await open_submission(session, version=version))
    except SignedOutError:
        raise
    except ClientError as error:
        return AutogradeLine(row, AutogradeState.MANUAL, problem=str(error))
    line = AutogradeLine(row, AutogradeState.NOT_SAVED, tuple(await runner.test(files)))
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
    assignment = line.row.assignment
    grading_list = await load_grading_list(session, assignment=assignment, students=[line.row.student])
    row = next(iter(grading_list.rows), None)
    version = None if row is None else row.version_to_grade
    tested = line.row.version_to_grade
    if row is None or version is None or tested is None or version.submission != tested.submission:
        raise ClientError(_("The submission has changed."), hint=_("Autograde again."))
    if row.decryption_error:
        raise ClientError(row.decryption_error)
    grade, scores, has_conflict = row.latest_grade or GradeContent(), {}, False
    if row.is_outdated:  # saving would pass the whole grade off as one for the new version
        has_conflict = row.has_autosave or _has_manual_grading(grade) or _is_staff_decision(row, version)
        grade = GradeContent()
        row = row.with_choice(VersionChoice(version.submission))
    has_typed_total, is_edited = manual_part(grade)[0].points is not None, False
    for criterion, results in _by_criterion(line.results, rubric).items():
        points = score(results, criterion.points)
        selections = grade.rubric.selections(criterion) if grade.rubric else []
        existing = {selection.score(criterion) for selection in selections} - {None}
        is_graded = bool(existing) or grade.points is not None
        if has_typed_total or any(
            not chosen.automatic and chosen.score(criterion) is not None for chosen in selections
        ):
            is_edited |= existing != {points}
        else:
            has_conflict |= is_graded and existing != {points} - {None}
            scores[criterion.id] = points, format_pass_count(results).ljust(_COMMENT_CHARS)
    if scores and has_conflict and not overwrite:
        return AutogradeState.KEPT
    if scores:
        await save_criterion_scores(session, assignment=assignment, row=row, rubric=rubric, scores=scores)
    if is_edited:
        return AutogradeState.EDITED
    return AutogradeState.SAVED if len(points_range(line.results, rubric)) == 1 else AutogradeState.MANUAL


def _is_staff_decision(row: GradingRow, version: SubmissionRow) -> bool:
    """Return whether counting `version` could add a late deduction, or would overrule an earlier choice."""
    return version.is_late or row.saved_choice.declined is not None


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

"""Tests submissions in a staff member's app, and fills the rubric of their draft grades."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto

from lms_desktop.assessment.rubrics import Rubric
from lms_desktop.client.autograding.running import ProgramRunner, read_stored_program
from lms_desktop.client.autograding.suites import CRITERION_IDS
from lms_desktop.client.errors import ClientError, SignedOutError
from lms_desktop.client.grading.grades import GradingRow, load_grading_roster, open_submission
from lms_desktop.client.grading.rubrics import save_criterion_scores
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, ngettext
from lms_desktop.sandbox.autograder import CaseResult, score

_COMMENT_CHARS = 40
"""Comments are padded, because nodes can see their length."""


class AutogradeState(Enum):
    """What became of a student's results."""

    SAVED = auto()
    MANUAL = auto()
    KEPT = auto()
    """This submission already has a different score, possibly entered by hand."""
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
    """Test a student's current submission and save the scores. Raises only if nobody can be graded."""
    assert row.current_version is not None
    try:
        files = await read_stored_program(await open_submission(session, version=row.current_version))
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

    Existing scores for the same submission are kept unless `overwrite` is set.
    """
    try:
        return replace(line, state=await _save(session, line, rubric, overwrite))
    except SignedOutError:
        raise
    except ClientError as error:
        return replace(line, state=AutogradeState.NOT_SAVED, problem=str(error))


async def _save(session: Session, line: AutogradeLine, rubric: Rubric, overwrite: bool) -> AutogradeState:
    assignment = line.row.assignment
    roster = await load_grading_roster(session, assignment=assignment, students=[line.row.student])
    row = next((row for row in roster.rows if row.submission == line.row.submission), None)
    if row is None:
        raise ClientError(_("The submission has changed."), hint=_("Autograde again."))
    if row.decryption_error:
        raise ClientError(row.decryption_error)
    grade = None if row.is_outdated else row.latest_grade
    scores, has_conflict = {}, False
    for criterion in rubric.criteria:
        results = [result for result in line.results if CRITERION_IDS[result.case.hidden] == criterion.id]
        points = score(results)
        existing = grade.rubric.score(criterion) if grade and grade.rubric else None
        is_graded = existing is not None or (grade is not None and grade.points is not None)
        if results and not (is_graded and points in (None, existing)):
            has_conflict |= is_graded
            comment = format_pass_count(results)
            scores[criterion.id] = points, comment.ljust(_COMMENT_CHARS)
    if has_conflict and not overwrite:
        return AutogradeState.KEPT
    if scores:
        await save_criterion_scores(session, assignment=assignment, row=row, rubric=rubric, scores=scores)
    has_points = any(result.case.points for result in line.results)
    return AutogradeState.SAVED if has_points and score(line.results) is not None else AutogradeState.MANUAL


def format_pass_count(results: Sequence[CaseResult]) -> str:
    """Return a localised summary such as "3 of 4 tests passed"."""
    if score(results) is None:
        return _("Could not be tested automatically")
    text = ngettext("{passed} of {total} test passed", "{passed} of {total} tests passed", len(results))
    return text.format(passed=sum(result.passed for result in results), total=len(results))

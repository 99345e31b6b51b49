"""Editing an assignment's rubric, scoring criteria automatically and grading without names."""

import hashlib
import re
import unicodedata
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from dataclasses import replace as replace_fields

from msgspec.structs import replace

from lms_desktop.assessment.rubrics import (
    MAX_CRITERIA,
    MAX_ITEMS,
    MAX_RUBRIC_BYTES,
    MAX_TEXT_LENGTH,
    Criterion,
    CriterionKind,
    Rubric,
    RubricSelection,
    set_score,
)
from lms_desktop.assessment.scaling import UNSCALED
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.autosave_kinds import AutosaveKind
from lms_desktop.client.files.local_autosaves import SavedText
from lms_desktop.client.grading.automatic_scores import digest_tests, without_digest
from lms_desktop.client.grading.grade_drafts import save_grade_content
from lms_desktop.client.grading.grading_list import GradingList, GradingRow
from lms_desktop.client.grading.rubric_scores import (
    add_automatic_scores,
    find_assignment,
    load_rubric,
    rescore_grade,
)
from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.records import save_record
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.courses.courses import MemberRow
from lms_desktop.school.grading.rubrics import AssignmentRubric
from lms_desktop.school.programming.code_tests import StaffCodeTests
from lms_desktop.text.folding import fold_text
from lms_desktop.wire import WireError, decode, encode

_WORD = re.compile(r"(?:[^\W\d_]|[\u064b-\u065f\u0900-\u0963])+|\d{4,}")  # with Arabic and Devanagari vowels
_CAMEL_CASE = re.compile(r"(?<=[a-z])(?=[A-Z])")
_MIN_SUBSTRING_BYTES = 4  # shorter names occur inside ordinary words


def check_rubric(rubric: Rubric) -> None:
    """Raise `InvalidInputError` if a rubric exceeds a limit."""
    try:
        decode(Rubric, encode(rubric), limit=MAX_RUBRIC_BYTES)
    except WireError as error:
        hint = _("Use at most {criteria} criteria with {items} items each, and shorten long descriptions.")
        raise InvalidInputError(
            _("The rubric is too large."), hint=hint.format(criteria=MAX_CRITERIA, items=MAX_ITEMS)
        ) from error


async def save_rubric(
    session: Session, *, course: int, assignment: int, rubric: Rubric, keep_shares: bool = True
) -> WriteResult:
    """Set an assignment's rubric, or remove it if it has no criteria. Follow it with `save_rescored_drafts`.

    Args:
        keep_shares: If a criterion's maximum changes, scores keep their share of it instead of their points.

    Raises:
        InvalidInputError: The rubric is too large.
        CommandRejectedError: The user is not an instructor of the course.
    """
    check_rubric(rubric)
    record = AssignmentRubric(rubric)
    if content := await find_assignment(session, course, assignment):
        current = await load_rubric(session, course=course, assignment=assignment)
        rubric = inherit_scales(rubric, current, content.points, keep_shares=keep_shares)
        check_rubric(rubric)
        record = AssignmentRubric(rubric, content.scale)
    return await save_record(session, record, course=course, assignment=assignment)


def inherit_scales(edited: Rubric, current: Rubric | None, maximum: int, *, keep_shares: bool) -> Rubric:
    """Return an edited rubric with the scale factors that it inherits from `current`, ready to store.

    The rubric of a rescaled assignment stays scaled, unless it was edited to add up to `maximum`.
    """
    earlier = {criterion.id: criterion for criterion in current.criteria} if current else {}

    def inherit(criterion: Criterion) -> Criterion:
        old = earlier.get(criterion.id, criterion)
        return criterion.keeping_share(old) if keep_shares else replace(criterion, scale=old.scale)

    edited = replace(edited, criteria=tuple(map(inherit, edited.criteria)))
    if current is None or current.points != edited.points == maximum:
        return replace(edited, factor=UNSCALED)
    return replace(edited, factor=current.factor)


def is_reweighted(edited: Rubric, current: Rubric | None) -> bool:
    """Return whether an edit changes a criterion's maximum, so that existing scores could be rescaled.

    Criteria with levels are ignored. See `keep_shares` in `save_rubric`.
    """
    maxima = {criterion.id: criterion.points for criterion in current.criteria} if current else {}
    return any(
        criterion.kind is not CriterionKind.LEVELS
        and UNSCALED.rescaled(maxima.get(criterion.id, 0), criterion.points) != UNSCALED
        for criterion in edited.criteria
    )


@dataclass(frozen=True, slots=True)
class RescoreLine:
    """A student's points before and after a rubric edit. None means that grading is incomplete."""

    row: GradingRow
    before: int | None
    after: int | None


def preview_rescore(grading_list: GradingList, rubric: Rubric) -> list[RescoreLine]:
    """Return the grades whose points a new rubric would change, released ones first."""
    lines = []
    for row in grading_list.rows:
        if row.latest_grade is not None and rubric.criteria:
            after = rescore_grade(row.latest_grade, row.points, rubric).points
            if after != row.latest_grade.points:
                lines.append(RescoreLine(row, (row.released_grade or row.latest_grade).points, after))
    return sorted(lines, key=lambda line: line.row.released is None)


async def save_criterion_scores(
    session: Session,
    *,
    assignment: int,
    row: GradingRow,
    rubric: Rubric,
    scores: Mapping[int, tuple[int | None, str]],
    tests: StaffCodeTests | None = None,
) -> WriteResult | None:
    """Fill criteria in a student's draft, keeping the rest of the grade. Returns None if nothing changed.

    If a grader has typed over the rubric's total, those points stay, and the adjustment changes instead.

    Args:
        scores: (points in hundredths, comment) by criterion ID. None leaves a `POINTS` criterion to a grader.
            Comments are truncated. Their length is visible to nodes, within the padding.
        tests: The tests that gave the scores.
    """
    grade = row.latest_grade or GradeContent()
    merged = grade.scores
    for criterion in rubric.criteria:
        if criterion.id in scores:
            points, comment = scores[criterion.id]
            selection = RubricSelection(
                (), points, comment[:MAX_TEXT_LENGTH], automatic=True, scale=criterion.scale
            )
            if tests is not None:
                with_digest = replace(selection, tests=digest_tests(tests, criterion))
                selection = with_digest if session.supports(with_digest) else selection
            if not _has_selection(row, criterion.id, selection):
                merged = set_score(merged, criterion.id, session.person.number, selection)
    rescored = add_automatic_scores(grade, row.points, rubric, merged)
    return await save_grade_content(session, assignment=assignment, row=row, content=rescored)


def _has_selection(row: GradingRow, criterion_id: int, selection: RubricSelection) -> bool:
    """Return whether saving an automatic score again would be of no use.

    A released score is not replaced for its digest alone, because that would ask for another release.
    """
    grade = row.latest_grade or GradeContent()
    existing = [score for score in grade.scores if score.criterion == criterion_id]
    if any(score in row.outdated_scores for score in existing):
        return False
    results = {score.selection and without_digest(score.selection) for score in existing}
    is_same_work = row.submission == row.saved_choice.submission
    return is_same_work and results == {without_digest(selection)}


async def are_names_hidden(session: Session, assignment: int) -> bool:
    """Return whether the user grades an assignment without names on this computer."""
    return (
        await session.local_autosaves.load(f"{AutosaveKind.HIDDEN_NAMES.prefix}{assignment}", SavedText)
        is not None
    )


async def set_names_hidden(session: Session, assignment: int, *, is_hidden: bool) -> None:
    """Turn anonymous grading of an assignment on or off, for this user on this computer."""
    if is_hidden:
        await session.local_autosaves.save(f"{AutosaveKind.HIDDEN_NAMES.prefix}{assignment}", SavedText(""))
    else:
        await session.local_autosaves.delete(f"{AutosaveKind.HIDDEN_NAMES.prefix}{assignment}")


def hide_names(grading_list: GradingList) -> GradingList:
    """Number the students in an order that is fixed for the assignment but unrelated to their names."""
    rows = sorted(
        grading_list.rows, key=lambda row: hashlib.sha256(encode((row.assignment, row.student))).digest()
    )
    numbered = (
        replace(row, name=_("Student {number}").format(number=number)) for number, row in enumerate(rows, 1)
    )
    return replace_fields(grading_list, rows=tuple(numbered), hidden_names=list_name_words(rows))


def list_name_words(students: Iterable[GradingRow | MemberRow]) -> frozenset[str]:
    """Return the normalised words of students' names and usernames, for `redact_file_name`."""
    return frozenset(
        word
        for student in students
        for word in _WORD.findall(fold_text(f"{student.name} {student.username}"))
        if len(word) > 1
    )


def redact_file_name(hidden_names: frozenset[str], name: str) -> str:
    """Replace the words of a path that contain one of `GradingList.hidden_names`, keeping its extension."""
    if not hidden_names:
        return name

    def redact(match: re.Match[str]) -> str:
        word = fold_text(match[0])
        is_name = not hidden_names.isdisjoint(map(fold_text, _CAMEL_CASE.split(match[0]))) or any(
            hidden in word and len(hidden.encode()) >= _MIN_SUBSTRING_BYTES for hidden in hidden_names
        )
        return "…" if is_name else match[0]

    stem = re.sub(r"\.[a-z0-9]{1,5}$", "", name)
    return _WORD.sub(redact, unicodedata.normalize("NFC", stem)) + name[len(stem) :]

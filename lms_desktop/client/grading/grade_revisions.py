"""A grade's revisions, and the conflicts between graders that they reveal.

The reasons for changes to a student's grades and total are in `client/gradebook/change_history.py`.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from lms_desktop.assessment.scaling import PointScale
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.errors import (
    CannotDecryptError,
)
from lms_desktop.client.grading.grade_autosaves import (
    SavedGradeForm,
    load_grade_form,
    load_grade_form_if_newer,
)
from lms_desktop.client.grading.rubric_scores import (
    manual_part,
    rescore_grade,
)
from lms_desktop.client.keys.encryption import (
    GradeContent,
)
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.decryption import decrypt_own_grade
from lms_desktop.school.grading.grades import (
    GradeConflictRow,
    GradeRow,
    list_grade_conflicts,
    list_grade_history,
    list_released_grade_history,
)


def grade_or_blank(decrypted: GradeContent | CannotDecryptError) -> GradeContent:
    """Substitute a blank grade for a decryption error, so that it can be displayed and replaced."""
    return decrypted if isinstance(decrypted, GradeContent) else GradeContent()


@dataclass(frozen=True, slots=True)
class HistoryEntry:
    """One revision of a grade."""

    row: GradeRow
    value: GradeContent


async def load_grade_history(session: Session, *, assignment: int, student: int) -> tuple[HistoryEntry, ...]:
    """Return a grade's revisions, newest first. Students get only the released ones."""
    if session.person.number == student:
        rows = await session.query(list_released_grade_history, assignment, student)
        return decrypt_own_history(session, rows, (await get_assignment(session, assignment)).content.scale)
    rows = await session.query(list_grade_history, assignment, student)
    return tuple(map(HistoryEntry, rows, await decrypt_grades(session, rows)))


def decrypt_own_history(
    session: Session, rows: Sequence[GradeRow], scale: PointScale
) -> tuple[HistoryEntry, ...]:
    """Decrypt the revisions of the signed-in student's grade, at the assignment's current `scale`.

    `rows` are newest first. Of all but the first she gets only the points.
    """
    entries: list[HistoryEntry] = []
    for row in rows:
        grade = decrypt_own_grade(session, row).at_scale(scale)
        entries.append(HistoryEntry(row, grade.points_only() if entries else grade))
    return tuple(entries)


@dataclass(frozen=True, slots=True)
class GradeConflict:
    """Two graders' concurrent edits of one grade.

    Rubric scores merge without conflict, so both sides include the scores of both graders. The two sides may
    be for different submissions.

    Attributes:
        current: The ID of `theirs`, which is in effect until the conflict is resolved.
        is_trivial: Keeping `mine` would lose nothing.
    """

    current: int
    other_grader: str
    theirs: GradeContent
    mine: GradeContent
    their_submission: int | None
    my_submission: int | None
    is_trivial: bool = False


async def find_grade_conflict(session: Session, *, assignment: int, student: int) -> GradeConflict | None:
    """Return the unresolved conflict between the user's grade and a colleague's, if any.

    The user's side is a concurrent write, or a local autosave that predates the colleague's grade.
    """
    history = await session.query(list_grade_history, assignment, student)  # Newest first.
    current = next((grade for grade in history if not grade.conflicting), None)
    if current is None:
        return None
    own = [grade for grade in history if grade.author == session.person.number]
    if (unsent := await _superseded_autosave(session, current, own)) is not None:
        submission = (unsent.choice or current).submission
        return await _compare(session, current, unsent.content, submission, None)
    if any(grade.conflicting for grade in own):
        for row in reversed(await session.query(list_grade_conflicts, session.person.number, assignment)):
            if (row.student, row.author) == (student, session.person.number):
                return await _load_conflict(session, row)
    return None


async def load_grade_conflicts(
    session: Session, assignment: int = 0
) -> list[tuple[GradeConflictRow, GradeConflict]]:
    """Return all graders' open conflicts, in one assignment or in all. `mine` is the grade that lost."""
    rows = await session.query(list_grade_conflicts, session.person.number, assignment)
    if rows:
        await session.wait_for_keys()
    return [(row, conflict) for row in rows if (conflict := await _load_conflict(session, row))]


async def _load_conflict(session: Session, row: GradeConflictRow) -> GradeConflict | None:
    history = await session.query(list_grade_history, row.assignment, row.student)
    current = next(grade for grade in history if not grade.conflicting)
    losing = next(grade for grade in history if grade.grade == row.grade)
    (content,) = await decrypt_grades(session, [losing])
    base = manual_part(await _load_base(session, history, losing))
    return await _compare(session, current, content, losing.submission, base)


async def _compare(
    session: Session,
    current: GradeRow,
    mine: GradeContent,
    submission: int | None,
    base: tuple[GradeContent, int] | None,
) -> GradeConflict | None:
    (theirs,) = await decrypt_grades(session, [current])
    if mine == theirs:
        return None
    assessment = mine.rubric or theirs.rubric
    if assessment is None:
        return GradeConflict(current.grade, current.author_name, theirs, mine, current.submission, submission)
    if base is not None and manual_part(mine) in (base, manual_part(theirs)):
        return None  # only scores differ, and every grading list merges those
    maximum = (await get_assignment(session, current.assignment)).content.points
    is_trivial = manual_part(theirs) == base and submission == current.submission
    theirs = rescore_grade(theirs, maximum, assessment.rubric, mine.scores)
    mine = rescore_grade(mine, maximum, assessment.rubric, theirs.scores)
    return GradeConflict(
        current.grade, current.author_name, theirs, mine, current.submission, submission, is_trivial
    )


async def _load_base(session: Session, history: Sequence[GradeRow], grade: GradeRow) -> GradeContent:
    """Return the grade that a conflicting edit started from, or a blank grade if there was none."""
    for earlier in history:
        if grade.conflicting and earlier.grade == grade.replaces:
            grade = earlier
    return GradeContent() if grade.conflicting else (await decrypt_grades(session, [grade]))[0]


async def _superseded_autosave(
    session: Session, current: GradeRow, own: Sequence[GradeRow]
) -> SavedGradeForm | None:
    """Return an unsent local autosave that predates a colleague's current grade, at the current scale."""
    if current.author == session.person.number:
        return None  # The user's own latest edit is the committed one.
    key = {"assignment": current.assignment, "student": current.student}
    draft = await load_grade_form(session, **key)
    if draft is None or await load_grade_form_if_newer(session, **key, grade=current.grade) is not None:
        return None
    content = draft.content.at_scale((await get_assignment(session, current.assignment)).content.scale)
    is_sent = content in await decrypt_grades(session, own)
    return None if is_sent else replace(draft, content=content)


async def decrypt_grades(session: Session, grades: Sequence[GradeRow]) -> list[GradeContent]:
    """Decrypt grades of one assignment, at its current scale. Unreadable ones are blank."""
    if not grades:
        return []
    scale = (await get_assignment(session, grades[0].assignment)).content.scale
    decrypted = await session.decryptor.decrypt_all_as_staff(grades, GradeContent)
    return [grade_or_blank(grade).at_scale(scale) for grade in decrypted]

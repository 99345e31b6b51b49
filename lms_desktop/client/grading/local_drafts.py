"""Grade drafts that are autosaved locally, encrypted, until the cluster commits them.

A draft can linger after a crash or a loss of quorum. It records the grades it was based on, so that it never
hides one that was written later.
"""

from collections.abc import Iterable, Set
from typing import Annotated

from msgspec.structs import replace

from lms_desktop.client.encryption import GRADE, GradeContent
from lms_desktop.client.grading.version_choice import VersionChoice
from lms_desktop.client.session import Session
from lms_desktop.wire import Record, Since


class LocalGradeDraft(Record):
    """An autosaved grade, with the IDs of the grades that its author had last seen and last sent.

    Without a `choice`, it is for the same version as the saved grade.
    """

    content: GradeContent
    base_grade: int | None
    last_sent_grade: int | None
    choice: Annotated[VersionChoice | None, Since(2)] = None


def autosave_local_draft(
    session: Session,
    *,
    assignment: int,
    student: int,
    content: GradeContent,
    base_grade: int | None,
    choice: VersionChoice | None = None,
) -> None:
    """Have a grade draft written to the local disk shortly. Called on every keystroke.

    Args:
        base_grade: The ID of the grade that the user is editing, if any.
    """
    draft = LocalGradeDraft(content, base_grade, session.last_writes.get((GRADE, assignment, student)))
    if session.supports(VersionChoice):
        draft = replace(draft, choice=choice)
    session.drafts.save_soon(_draft_key(assignment, student), draft)


async def save_local_draft(
    session: Session,
    *,
    assignment: int,
    student: int,
    content: GradeContent,
    base_grade: int | None,
    choice: VersionChoice | None = None,
) -> None:
    """Like `autosave_local_draft`, but write it now."""
    autosave_local_draft(
        session, assignment=assignment, student=student, content=content, base_grade=base_grade, choice=choice
    )
    await session.drafts.flush()


async def discard_local_draft(session: Session, *, assignment: int, student: int) -> None:
    """Delete the local draft. Grades that were already sent are unaffected."""
    await session.drafts.delete(_draft_key(assignment, student))


async def find_local_drafts(session: Session, assignment: int, students: Iterable[int]) -> set[int]:
    """Return those of the students who have a local draft."""
    names = set(await session.drafts.names(f"grade/{assignment}/"))
    return {student for student in students if _draft_key(assignment, student) in names}


async def load_local_draft(session: Session, *, assignment: int, student: int) -> LocalGradeDraft | None:
    """Return the local draft of a student's grade, even if a later grade supersedes it."""
    draft = await session.drafts.load(_draft_key(assignment, student), LocalGradeDraft)
    if draft is None:
        return None
    if draft.last_sent_grade is not None:  # possibly from an earlier sign-in
        session.last_writes.setdefault((GRADE, assignment, student), draft.last_sent_grade)
    return replace(draft, last_sent_grade=session.last_writes.get((GRADE, assignment, student)))


async def load_draft_if_newer(
    session: Session, *, assignment: int, student: int, grade: int | None, uncommitted: Set[int]
) -> LocalGradeDraft | None:
    """Return the local draft, unless the current grade was written after it.

    Args:
        grade: The ID of the student's current grade.
        uncommitted: The IDs of records that are still in the outbox.
    """
    draft = await load_local_draft(session, assignment=assignment, student=student)
    if draft and (grade in (draft.base_grade, draft.last_sent_grade) or draft.last_sent_grade in uncommitted):
        return draft
    return None


def _draft_key(assignment: int, student: int) -> str:
    return f"grade/{assignment}/{student}"

"""Solutions of assignments. They stay encrypted to staff, as drafts, until staff release them."""

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.drafts import Content, Draft
from lms_desktop.client.files.preflight import Preflight
from lms_desktop.client.session import Sent, Session
from lms_desktop.school.assignments import Assignment, AssignmentRow
from lms_desktop.school.materials import Material, MaterialArchive, MaterialRow
from lms_desktop.school.overrides import Allowances
from lms_desktop.translation import _


def last_deadlines(assignments: Iterable[AssignmentRow], allowances: Allowances) -> dict[int, int]:
    """Return each assignment's latest deadline, including extensions, in ms UTC by stable id."""
    extensions: dict[int, int] = {}
    for allowance in allowances:
        if allowance.until is not None and not allowance.excused:
            extensions[allowance.assignment] = max(allowance.until, extensions.get(allowance.assignment, 0))
    return {row.stable_id: max(row.content.due, extensions.get(row.assignment, 0)) for row in assignments}


def assignment_titles(assignments: Iterable[AssignmentRow], kept: Iterable[Draft[Content]]) -> dict[int, str]:
    """Return the titles of published and draft assignments by stable id."""
    return {row.stable_id: row.content.title for row in assignments} | {
        draft.row.stable_id: draft.content.title for draft in kept if isinstance(draft.content, Assignment)
    }


async def release(session: Session, draft: Draft[Material], *, to_tutor: bool) -> Sent:
    """Publish solutions to students. With `to_tutor`, the tutor may quote them at once. Raises Refused."""
    content = draft.content
    if to_tutor and content.solutions is not None:
        content = replace(content, solutions=replace(content.solutions, opened=True))
    return await drafts.publish(session, course=draft.row.course, content=content, draft=draft)


async def withhold(session: Session, row: MaterialRow, content: Material, files: Sequence[Preflight]) -> Sent:
    """Archive a published material and save its new `content` and `files` as a draft.

    Archiving, unlike unpublishing, also works after students have opened it. Raises BadFile or Refused.
    """
    if files:
        sent = await drafts.keep(session, course=row.course, content=content, files=files)
    else:
        sent = await drafts.keep_copy(session, course=row.course, content=content)
    await session.send(MaterialArchive(row.material, True), label=_("Material archive"))
    return sent

"""Assignment solutions, which remain encrypted drafts until staff release them."""

from collections.abc import Collection, Iterable, Sequence

from msgspec.structs import replace

from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.drafts import Content, Draft
from lms_desktop.client.courses.placement import Placement
from lms_desktop.client.files.preflight import CheckedFile
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow
from lms_desktop.school.courses.materials import Material, MaterialArchive, MaterialRow
from lms_desktop.school.courses.plan import list_plan_entries


def get_assignment_titles(
    assignments: Iterable[AssignmentRow], course_drafts: Iterable[Draft[Content]]
) -> dict[int, str]:
    """Return the titles of published and draft assignments by stable id."""
    return {row.stable_id: row.content.title for row in assignments} | {
        draft.row.stable_id: draft.content.title
        for draft in course_drafts
        if isinstance(draft.content, Assignment)
    }


async def release(session: Session, draft: Draft[Material], *, to_tutor: bool) -> WriteResult:
    """Publish draft solutions to students.

    Args:
        to_tutor: Also allow the tutor to quote them immediately.

    Raises:
        CommandRejectedError: The command was rejected.
    """
    content = draft.content
    if to_tutor and content.solutions is not None:
        content = replace(content, solutions=replace(content.solutions, opened=True))
    return await drafts.publish(session, course=draft.row.course, content=content, draft=draft)


async def withhold(
    session: Session,
    row: MaterialRow,
    content: Material,
    files: Sequence[CheckedFile],
    unchanged: Collection[bytes] = (),
) -> WriteResult:
    """Archive a published material and save its new `content` and `files` as a draft.

    Archiving, unlike unpublishing, also works after students have opened the material.

    Raises:
        InvalidFileError: A file cannot be read.
        CommandRejectedError: A command was rejected.
    """
    entries = await session.query(list_plan_entries, row.course)
    place = Placement(before=next((entry.plan_id for entry in entries if entry.record == row.material), None))
    if files:
        sent = await drafts.save_draft(
            session, course=row.course, content=content, files=files, place=place, unchanged=unchanged
        )
    else:
        sent = await drafts.copy_as_draft(session, course=row.course, content=content, place=place)
    await session.send(MaterialArchive(row.material, True), label=_("Archive or unarchive material"))
    return sent

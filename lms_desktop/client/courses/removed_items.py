"""Lists and brings back a course's former drafts, unpublished items and ended reviews (instructors)."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial

from lms_desktop.client.courses import drafts
from lms_desktop.client.errors import ClientError
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.audit.decisions import DecisionRow, DecisionUndo, list_decisions
from lms_desktop.school.courses.announcements import Announcement
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.drafts import DraftContent, list_removed_drafts, list_unpublished_revisions
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.courses.sections import Section
from lms_desktop.wire import InvalidDataError, decode

_CONTENT_TYPES: dict[str, type[drafts.Content]] = {
    "assignment": Assignment,
    "material": Material,
    "section": Section,
    "announcement": Announcement,
}


@dataclass(frozen=True, slots=True)
class RemovedItem:
    """Something that was saved or decided at `timestamp` (Unix ms), and has since gone from view.

    Attributes:
        restore: Saves it as a new draft, or reopens its review. None if that is not possible.
    """

    text: str
    author_name: str
    timestamp: int
    restore: Callable[[], Awaitable[WriteResult]] | None


async def load_removed_items(session: Session, course_id: int) -> list[RemovedItem]:
    """Return a course's removed items, newest first. Quizzes are not included."""
    items = await _load_drafts(session, course_id)
    for revision in await session.query(list_unpublished_revisions, course_id):
        content = decode(_CONTENT_TYPES[revision.item_type], revision.content)
        text = _("Unpublished: “{title}”").format(title=content.title)
        restore = partial(drafts.copy_as_draft, session, course=course_id, content=content)
        items.append(RemovedItem(text, revision.author_name, revision.timestamp, restore))
    for row in await session.query(list_decisions, course_id):
        undo = partial(session.send, DecisionUndo(course_id, row.decision), label=_("Reopen a review"))
        items.append(RemovedItem(_describe(row), row.author_name, row.timestamp, undo))
    return sorted(items, key=lambda item: item.timestamp, reverse=True)


async def _load_drafts(session: Session, course_id: int) -> list[RemovedItem]:
    items = []
    for row in await session.query(list_removed_drafts, course_id):
        try:
            payload = await session.decryptor.decrypt_as_staff(row, DraftContent)
            draft = drafts.Draft(row, drafts.decode_content(payload), payload)
        except (ClientError, InvalidDataError):
            items.append(
                RemovedItem(_("A draft that cannot be opened"), row.author_name, row.timestamp, None)
            )
            continue
        if not draft.is_quiz:
            text = _("Draft: “{title}”").format(title=draft.content.title)
            restore = partial(
                drafts.copy_as_draft, session, course=course_id, content=draft.content, source=draft
            )
            items.append(RemovedItem(text, row.author_name, row.timestamp, restore))
    return items


def _describe(row: DecisionRow) -> str:
    if row.is_dismissed:
        text = ngettext("{n} dismissed submission", "{n} dismissed submissions", row.count)
    else:
        text = ngettext("Review of {n} held change", "Review of {n} held changes", row.count)
    return text.format(n=row.count)

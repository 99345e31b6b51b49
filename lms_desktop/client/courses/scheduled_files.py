"""Checks the files of drafts that a release before 0.7.0 scheduled, which may have hidden content.

Storage nodes can publish a scheduled draft only exactly as it was saved, so they hold such a draft back until
an instructor's app has cleaned it.
"""

from collections.abc import AsyncIterator, Sequence
from contextlib import suppress

from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.drafts import Content, Draft
from lms_desktop.client.courses.staff_only import load_marks, save_included
from lms_desktop.client.courses.stored_files import HELD_BACK_HINT, HiddenContentError, check_stored_files
from lms_desktop.client.errors import (
    CannotDecryptError,
    CommandRejectedError,
    InvalidFileError,
    NodeRequestError,
)
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.earlier_schedules import list_earlier_schedules
from lms_desktop.school.import_history import StaffOnly


async def clean_scheduled_files(session: Session) -> AsyncIterator[str]:
    """Clean those drafts, or cancel their schedules. Yield what the instructor should know about both.

    It is safe to cancel and to repeat. A draft whose files cannot be read now is left for the next call.

    Raises:
        ClientError: The node failed.
    """
    rows = await session.query(list_earlier_schedules, session.person.number)
    if not rows or not (await session.status()).quorum:  # Offline, a draft may be out of date.
        return
    await session.wait_for_keys()
    draft_ids = {row.draft for row in rows}
    for course_id in dict.fromkeys(row.course for row in rows):
        passed: set[bytes] = set()
        cleaned_titles = []
        for draft in await drafts.list_drafts(session, course=course_id):
            hashes = await drafts.find_undecided_files(session, draft) if draft.number in draft_ids else set()
            if not hashes:
                continue
            with suppress(CannotDecryptError, CommandRejectedError, InvalidFileError, NodeRequestError):
                try:
                    if await _replace_files(session, draft):
                        cleaned_titles.append(draft.content.title)
                    else:
                        passed |= hashes
                except HiddenContentError as error:
                    await drafts.save_draft(session, course=course_id, content=draft.content, draft=draft)
                    cancelled = _("“{title}” is no longer scheduled.").format(title=draft.content.title)
                    yield f"{cancelled} {error.message} {error.hint}"
        if cleaned_titles:
            yield await _describe_cleaning(session, course_id, cleaned_titles)
        await save_included(session, course_id, passed)  # so that no later call reads them again


async def _describe_cleaning(session: Session, course_id: int, titles: Sequence[str]) -> str:
    text = _(
        "In {course}, students will get these scheduled items without the notes or other hidden content of "
        "their files: {titles}. Each original is below its item, as a Staff only draft."
    )
    course = await get_course(session, course_id)
    return text.format(course=course.content.title, titles=", ".join(titles))


async def _replace_files(session: Session, draft: Draft[Content]) -> bool:
    """Return whether the draft had files to clean. Raises `HiddenContentError` if it cannot be cleaned."""
    course_id = draft.row.course
    plan_id = await drafts.find_plan_id(session, course_id, draft.number)
    if (await load_marks(session, course_id, [plan_id])).get(plan_id) is StaffOnly.HIDDEN_CONTENT:
        # An earlier call was interrupted. `check_stored_files` would take the mark for the teacher's consent.
        raise HiddenContentError(_("Its files have hidden content."), hint=_(HELD_BACK_HINT))
    stored = drafts.get_draft_files(session, draft)
    async with check_stored_files(session, course_id, plan_id, stored) as reupload:
        if reupload is not None:
            await drafts.save_draft(
                session,
                course=course_id,
                content=draft.content,
                files=reupload.files,
                publish_at=draft.row.scheduled_at,
                draft=draft,
                unchanged=reupload.unchanged,
            )
    return reupload is not None

"""Checks the files of drafts that a release before 0.6.0 scheduled, and did not check for hidden content.

Storage nodes publish a scheduled draft exactly as it was saved, so only an instructor's app can clean it.
"""

from collections.abc import AsyncIterator
from contextlib import suppress
from typing import Final

from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.drafts import Content, Draft
from lms_desktop.client.courses.staff_only import load_included, load_marks, save_included
from lms_desktop.client.courses.stored_files import HELD_BACK_HINT, HiddenContentError, check_stored_files
from lms_desktop.client.errors import (
    CannotDecryptError,
    CommandRejectedError,
    InvalidFileError,
    NodeRequestError,
)
from lms_desktop.client.files.preflight import can_hide_content
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.earlier_schedules import list_scheduled_before_version
from lms_desktop.school.import_history import StaffOnly

_CHECKING_VERSION: Final = 3
"""From this rules version on, every app checks the files that it schedules."""


async def clean_scheduled_files(session: Session) -> AsyncIterator[str]:
    """Clean those drafts, or cancel their schedules. Yield a warning for each one that is cancelled.

    It is safe to cancel and to repeat. A draft whose files cannot be read now is left for the next call.

    Raises:
        ClientError: The node failed.
    """
    rows = await session.query(list_scheduled_before_version, session.person.number, _CHECKING_VERSION)
    if not rows or not (await session.status()).quorum:  # Offline, a draft may be out of date.
        return
    await session.wait_for_keys()
    draft_ids = {row.draft for row in rows}
    for course_id in dict.fromkeys(row.course for row in rows):
        passed: set[bytes] = set()
        for draft in await drafts.list_drafts(session, course=course_id):
            if draft.number not in draft_ids or not (hashes := await _find_undecided(session, draft)):
                continue
            with suppress(CannotDecryptError, CommandRejectedError, InvalidFileError, NodeRequestError):
                try:
                    if not await _replace_files(session, draft):
                        passed |= hashes
                except HiddenContentError as error:
                    await drafts.save_draft(session, course=course_id, content=draft.content, draft=draft)
                    cancelled = _("“{title}” is no longer scheduled.").format(title=draft.content.title)
                    yield f"{cancelled} {error.message} {error.hint}"
        await save_included(session, course_id, passed)  # so that no later call reads them again


async def _find_undecided(session: Session, draft: Draft[Content]) -> set[bytes]:
    file_set = None if draft.is_quiz else drafts.get_files(draft.content)
    hashes = {file.sha256 for file in (file_set.files if file_set else ()) if can_hide_content(file.name)}
    return hashes - await load_included(session, draft.row.course, hashes)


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

"""A teacher's part of a rollover: rotate the keys of her new courses, and copy last year's content.

Anyone can copy what was published. Question banks, drafts and hidden tests need the old course's key.
Everything arrives as a draft, because an assignment or a page may be a test.

**An automatic copy never adds a reader.** The office chose the new course's staff, and could have included
itself in order to read the exam questions. Private content is therefore copied without asking only if
everyone who knows the new key could already read it. Otherwise a holder of the old key must confirm.
"""

from collections.abc import Callable
from dataclasses import dataclass

from lms_desktop.client.batch import commit, settle_outbox
from lms_desktop.client.courses.copy import fill_course, has_private_content, preview_copy
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.key_rotation import (
    is_key_safe,
    load_newest_keys,
    needs_kit_confirmation,
    rotate_exposed_keys,
)
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.recovery.lost_changes import load_lost_changes
from lms_desktop.client.session import Role, Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.key_holders import list_key_knowers, list_staff_access
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.recovery_kit import get_course_kit, get_trusted_kit
from lms_desktop.school.rollover.provisioning import (
    CopyStage,
    CourseCopyAdvance,
    PendingCopyRow,
    list_pending_copies,
)

Failures = list[tuple[str, str]]
"""The name of each thing that could not be copied, and the reason."""


@dataclass(frozen=True, slots=True)
class PendingCopy:
    """A course of the user's that still waits for last year's content.

    Attributes:
        holders: The names of the instructors who hold the old course's key.
        new_readers: The names of those who know the new course's key, but not the old one.
        awaits_kit: Nothing can be copied until the user confirms the recovery kit.
    """

    row: PendingCopyRow
    holds_old_key: bool
    holders: tuple[str, ...]
    new_readers: tuple[str, ...]
    awaits_kit: bool = False

    @property
    def can_copy(self) -> bool:
        """Whether the user can add anything."""
        return self.holds_old_key or self.row.stage is CopyStage.NOTHING

    @property
    def is_private_copy_safe(self) -> bool:
        """Whether the user can copy private content without showing it to anyone new."""
        return self.holds_old_key and not self.new_readers

    @property
    def is_automatic(self) -> bool:
        """Whether the user's app can add anything without asking her."""
        if self.awaits_kit:
            return False
        return self.row.stage is CopyStage.NOTHING or self.is_private_copy_safe

    @property
    def message(self) -> str:
        """What the course is waiting for, and what to do."""
        if self.awaits_kit:
            return Outcome.UNCONFIRMED_KIT.message
        if self.holds_old_key and self.new_readers:
            text = _("Copy last year's question bank and drafts? {names} will be able to read them.")
            return text.format(names=", ".join(self.new_readers))
        if self.can_copy:
            return _("Last year's content has not been copied completely yet.")
        if self.holders:
            text = _(
                "Only {names} can copy last year's question bank and drafts. Add them to this course's staff."
            )
            return text.format(names=", ".join(self.holders))
        return _(
            "To get last year's question bank and drafts, ask an administrator to hand over that course."
        )


async def load_pending_copies(session: Session, course_id: int = 0) -> list[PendingCopy]:
    """Return the waiting courses whose key the user holds: all of them, or only the one with this ID."""
    if session.person.role is Role.STUDENT:
        return []
    user_id = session.person.number
    pending = []
    for row in await session.query(list_pending_copies, user_id):
        if course_id not in (0, row.course):
            continue
        if user_id in await _load_key_holders(session, row.course):
            knowers = await session.query(list_key_knowers, row.course)
            holders = await _load_key_holders(session, row.source)
            new_readers = tuple(knower.name for knower in knowers if knower.person not in holders)
            new_readers += await _name_new_kit(session, row)
            awaits_kit = await needs_kit_confirmation(session, row.course)
            pending.append(
                PendingCopy(row, user_id in holders, tuple(holders.values()), new_readers, awaits_kit)
            )
    return pending


async def _name_new_kit(session: Session, row: PendingCopyRow) -> tuple[str, ...]:
    """Name the new course's kit as a reader, unless it opens the old course or the user trusts it."""
    (kit,) = await session.query(get_course_kit, row.course)
    (source_kit,) = await session.query(get_course_kit, row.source)
    trusted_kits = await session.query(get_trusted_kit, session.person.number)
    if kit in (source_kit, *trusted_kits):
        return ()
    return (_("Whoever has the recovery kit {id}").format(id=kit.printed_id),)


async def _load_key_holders(session: Session, course_id: int) -> dict[int, str]:
    staff = await session.query(list_staff_access, course_id)
    return {row.person: row.name for row in staff if row.holds_key and not row.group}


async def set_up_courses(
    session: Session, on_progress: Callable[[str, int, int], None] = lambda title, done, total: None
) -> Failures:
    """Do everything that needs no confirmation, for all of the user's new courses. It resumes if repeated.

    Args:
        on_progress: Called with a course's title, and its numbers of copied and of all items.

    Raises:
        InvalidInputError: There is no quorum.
    """
    await _rotate(session)
    failures: Failures = []
    lost = (await load_lost_changes(session)).pending.values()
    lost_copies = {command.course for command in lost if isinstance(command, CourseCopyAdvance)}
    for listed in await load_pending_copies(session):
        if listed.row.course in lost_copies:  # Students' work belongs to the assignments of the lost copy.
            reason = _("A recovery lost this course's content. Its teacher can restore the lost changes.")
            failures.append((listed.row.title, reason))
            continue
        # The staff may have changed while the earlier courses were copied.
        for pending in await load_pending_copies(session, listed.row.course):
            if not pending.is_automatic:
                continue
            try:
                failures += await _copy(session, pending.row, pending.is_private_copy_safe, on_progress)
            except CannotDecryptError as error:
                failures.append((pending.row.title, str(error)))
    return failures


async def copy_content(
    session: Session,
    confirmed: PendingCopy,
    on_progress: Callable[[str, int, int], None] = lambda title, done, total: None,
) -> Failures:
    """Copy all that the user can read into one course, after she has seen `PendingCopy.message`.

    Raises:
        InvalidInputError: There is no quorum, or the course has gained a reader since.
        CannotDecryptError: The old course's keys are damaged.
    """
    await _rotate(session)
    for pending in await load_pending_copies(session, confirmed.row.course):
        if not set(pending.new_readers) <= set(confirmed.new_readers):
            raise InvalidInputError(_("The course's staff has just changed. Check it, then try again."))
        return await _copy(session, pending.row, pending.holds_old_key, on_progress)
    return []


async def skip_copy(session: Session, course_id: int) -> None:
    """Stop waiting for the rest of last year's content."""
    await _advance(session, course_id, CopyStage.COMPLETE)


async def _rotate(session: Session) -> None:
    await settle_outbox(session)
    await rotate_exposed_keys(session)
    await settle_outbox(session)


async def _copy(
    session: Session,
    row: PendingCopyRow,
    includes_private: bool,
    on_progress: Callable[[str, int, int], None],
) -> Failures:
    if await needs_kit_confirmation(session, row.course):
        raise CannotDecryptError(Outcome.UNCONFIRMED_KIT.message)
    await session.decryptor.staff_recipient(row.course)  # Raises unless the key has been rotated.
    if not await is_key_safe(session, row.course):
        raise CannotDecryptError(
            _("Nothing was copied, because someone who has left this course still knows its key."),
            hint=_("Try again. If that fails, ask an administrator to hand over the course."),
        )
    if includes_private:
        # This raises if someone has forged a key of the old course in order to count as one of its holders.
        await load_newest_keys(session, row.source)
    course = await get_course(session, row.course)
    year_id = course.years[0] if course.years else 0
    plan = await preview_copy(session, course=row.source, year=year_id, published_only=not includes_private)
    failures = await fill_course(
        session,
        plan.as_drafts(),
        row.course,
        has_published=row.stage is CopyStage.PUBLISHED,
        on_progress=lambda done, total: on_progress(row.title, done, total),
    )
    if not failures:
        is_complete = includes_private or not await has_private_content(session, row.source)
        await _advance(session, row.course, CopyStage.COMPLETE if is_complete else CopyStage.PUBLISHED)
    return failures


async def _advance(session: Session, course_id: int, stage: CopyStage) -> None:
    await commit(session, await session.send(CourseCopyAdvance(course_id, stage), label=_("Copy course")))

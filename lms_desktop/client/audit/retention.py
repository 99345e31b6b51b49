"""Sets the retention period, and erases the students who left longer ago (administrators)."""

import time
from collections.abc import Callable, Sequence

from lms_desktop.client.audit.erasure import erase, erase_names, find_personal_content
from lms_desktop.client.batch import commit, require_online, settle_outbox
from lms_desktop.client.errors import ClientError, CommandRejectedError, NodeUnreachableError
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.audit.retention import OverdueLeaverRow, RetentionSet, list_overdue_leavers
from lms_desktop.school.outcomes import Outcome


class ErasureInterruptedError(ClientError):
    """A bulk erasure stopped because the quorum or the local node was lost. Run it again to finish."""

    def __init__(self, done: int, total: int) -> None:
        message = _("Erasure stopped because the school cannot be reached. Finished: {done} of {total}.")
        super().__init__(
            message.format(done=done, total=total),
            hint=_("Turn on the storage computers, then erase again to finish."),
        )


async def set_retention(session: Session, months: int) -> None:
    """Set the retention period, or remove it with 0. Raises `InvalidInputError` without a quorum."""
    await require_online(session)
    await commit(session, await session.send(RetentionSet(months), label=_("Retention period")))


async def load_overdue_leavers(session: Session) -> list[OverdueLeaverRow]:
    """Return the students whose data is due for erasure, both by cluster time and by this computer's clock.

    Either can be far ahead, and cluster time can stay there after the clocks have been corrected.
    """
    now = min(await session.now_ms(), time.time_ns() // 1_000_000)
    return await session.query(list_overdue_leavers, now)


async def load_retention_reminder(session: Session) -> str:
    """Say how many leavers are due for erasure, or return "" if none is."""
    count = len(await load_overdue_leavers(session))
    text = ngettext(
        "{n} student who left is past the retention period.",
        "{n} students who left are past the retention period.",
        count,
    )
    return text.format(n=count) if count else ""


async def erase_leavers(
    session: Session,
    leavers: Sequence[OverdueLeaverRow],
    *,
    reason: str,
    on_progress: Callable[[int], None] = lambda done: None,
) -> list[OverdueLeaverRow]:
    """Erase the data and names of previewed leavers, one at a time. It is safe to cancel and to repeat.

    Returns:
        The students who were skipped, because they have been reactivated, are erased already or are no longer
        past the retention period.

    Raises:
        ErasureInterruptedError: There is no quorum, or the node has stopped.
        InvalidInputError: `reason` is empty, or earlier changes have not synced.
    """
    skipped = []
    for done, leaver in enumerate(leavers):
        try:
            if not (await session.status()).quorum:
                raise ErasureInterruptedError(done, len(leavers))
            await settle_outbox(session)
            if leaver.departure not in {row.departure for row in await load_overdue_leavers(session)}:
                skipped.append(leaver)
            elif not await _erase_leaver(session, leaver, reason):
                raise ErasureInterruptedError(done, len(leavers))
        except NodeUnreachableError as error:
            raise ErasureInterruptedError(done, len(leavers)) from error
        except CommandRejectedError as error:
            if error.code != Outcome.PERSON_RETURNED:
                raise
            skipped.append(leaver)
        on_progress(done + 1)
    return skipped


async def _erase_leaver(session: Session, leaver: OverdueLeaverRow, reason: str) -> bool:
    """Erase one former student's data, and return whether every step has committed.

    The name is erased last, so that a student whose erasure is interrupted stays on the list of leavers.
    """
    person = leaver.person
    departure = leaver.departure
    content = await find_personal_content(session, person=person)
    if not await erase(session, entries=content.own, reason=reason, person=person, departure=departure):
        return False
    return await erase_names(
        session, person=person, entries=content.names, reason=reason, departure=departure
    )

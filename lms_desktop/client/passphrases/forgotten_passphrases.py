"""Reset a student's forgotten passphrase at their own computer, with an instructor's approval.

The instructor's keys must not wait in memory while a child copies five words. Everything is therefore done
before the new passphrase is shown. If that is interrupted, the instructor approves again: the student did not
know the passphrase that was revoked.
"""

import asyncio
import contextlib
from dataclasses import dataclass, field
from pathlib import Path

from lms_desktop.client.batch import offline_error, require_online
from lms_desktop.client.connection.link import Link
from lms_desktop.client.errors import ClientError, CommandRejectedError, SignInError
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.people.people import reinvite
from lms_desktop.client.session import Role, Session
from lms_desktop.client.signin.signin import find_accounts, open_invitation, sign_in
from lms_desktop.i18n import _
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.people.people import PersonRow, get_person

REWRAP_TIMEOUT_S = 60.0


@dataclass(frozen=True, slots=True)
class ApprovedReset:
    """A student's session and their new passphrase, which already works and has yet to be shown."""

    session: Session
    passphrase: str = field(repr=False)


async def find_student(link: Link, typed: str) -> PersonRow:
    """Return the active student with this username or full name, or raise `SignInError`."""
    accounts = await find_accounts(link, typed)
    active = [row for row in accounts if row.active]
    if len(active) > 1:
        raise SignInError(_("Several people have this name."), hint=_("Enter your username instead."))
    account = (active or accounts)[0]
    _require_active_student(account)
    return account


def _require_active_student(account: PersonRow) -> None:
    if not account.active:
        raise SignInError(_("This account has been deactivated."), hint=_("Ask an administrator."))
    if account.role is not Role.STUDENT:
        raise SignInError(
            _("Only a student's passphrase can be reset here."),
            hint=_("Ask an administrator. If no administrator can sign in, use the recovery kit."),
        )


async def approve_reset(
    link: Link, *, student_id: int, username: str, passphrase: str, user_data: Path
) -> ApprovedReset:
    """Give a student new keys, and rewrap their work in the approver's courses.

    Args:
        username: With `passphrase`, the credentials of one of their instructors, or of an administrator.

    Raises:
        SignInError: The credentials were not accepted, or their owner may not reset this account.
        SchoolOfflineError: There is no quorum.
        CommandRejectedError: The student is taking another instructor's exam.
    """
    approver = await sign_in(link, username=username, passphrase=passphrase, user_data=user_data)
    try:
        await require_online(approver)
        code = await _reset(approver, student_id)
        first = await open_invitation(link, code=code, user_data=user_data, is_printed=False)
        try:
            session = await first.publish()
        except SignInError as error:  # Its own hint assumes that the passphrase has been shown.
            raise SignInError(error.message, hint=_("Wait a moment and try again.")) from error
        with contextlib.suppress(ClientError, TimeoutError):  # The approver's own app does what is left.
            async with asyncio.timeout(REWRAP_TIMEOUT_S):
                await Rewrapper(approver).run_for_student(student_id, session.person.key)
        return ApprovedReset(session, first.passphrase)
    finally:
        approver.sign_out()


async def _reset(approver: Session, student_id: int) -> str:
    """Reset a student's passphrase, and return the code of their invitation."""
    (student,) = await approver.query(get_person, student_id)
    _require_active_student(student)
    try:
        invitation = await reinvite(approver, person=student)
    except CommandRejectedError as error:
        if error.code != Outcome.NOT_ADMINISTRATOR:
            raise
        raise SignInError(
            _("You do not teach {name}.").format(name=student.name),
            hint=_("Ask one of their instructors, or an administrator."),
        ) from error
    (updated,) = await approver.query(get_person, student_id)
    if updated.invitation == student.invitation:  # The reset is still in the outbox.
        raise offline_error()
    return invitation.code

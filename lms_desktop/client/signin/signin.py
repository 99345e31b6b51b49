"""Sign in with a username and passphrase, or for the first time with an invitation code."""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from lms_desktop.client.connection.link import Link
from lms_desktop.client.errors import NodeRequestError, SignInError
from lms_desktop.client.formatting import normalize_username
from lms_desktop.client.keys.key_unlock import select_account
from lms_desktop.client.session import Person, School, Session, rejection_error
from lms_desktop.client.signin.usernames import match_people, suggest_username
from lms_desktop.i18n import _
from lms_desktop.protocol.local import ItemState, Submit
from lms_desktop.school.machines.lifecycle import get_school
from lms_desktop.school.people import people
from lms_desktop.school.people.people import (
    InvitationAccept,
    InvitationRow,
    PersonKeysRow,
    Role,
    get_invitation,
    get_person_keys,
    list_keys_by_username,
)
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES, Envelope
from lms_desktop.trust.keyring import (
    STAFF_PASSPHRASE_WORDS,
    STUDENT_PASSPHRASE_WORDS,
    InvitationError,
    PersonKeys,
    PreparedPassphrase,
    derive_invitation_key,
    wrap_person_keys,
    wrap_with_new_passphrase,
)
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.trust.statements import (
    acceptance_statement,
)
from lms_desktop.trust.wordlist import parse_words, split_words
from lms_desktop.wire import InvalidDataError

_OPEN, _USED = 0, 1  # invitation states
_MAX_NAMESAKES = 4  # trying the passphrase on each costs one key derivation


async def sign_in(
    link: Link,
    *,
    username: str,
    passphrase: str,
    user_data: Path,
    on_deriving: Callable[[Session], None] | None = None,
) -> Session:
    """Authenticate a user by unwrapping their private keys, and return an unlocked session.

    Args:
        user_data: The OS user's data folder.
        on_deriving: Receives the still-locked session during key derivation, to preload the first page.

    Raises:
        InvitationRequiredError: The user must go through `open_invitation` instead.
        SignInError: The credentials were not accepted.
        NodeUnreachableError: The node did not respond.
    """
    school, rows = await asyncio.gather(load_school(link), find_accounts(link, username))
    try:
        invitation = await _find_invitation(link, school, passphrase)
    except InvalidDataError:
        invitation = None
    _reject_invitation_code(rows, invitation)
    row = await select_account(school.cluster_id, rows, passphrase)
    person = Person(row.person, row.username, row.name, row.role, row.key)
    session = Session(link, school, person, None, user_data)
    derivation = asyncio.create_task(session.load_keys(row, passphrase))
    await asyncio.sleep(0)  # let the derivation start
    if on_deriving is not None and not derivation.done():
        on_deriving(session)
    try:
        await derivation
    except SignInError as error:
        if invitation is not None and row.active and not row.is_revoked:
            raise UsedInvitationError(row.username) from error
        raise
    session.watch_access()
    return session


async def find_accounts(link: Link, typed: str) -> list[PersonKeysRow]:
    """Return the accounts with this username or, if there are none, with this full name.

    This tells anyone at a school computer who has an account, which its ledger reveals anyway.

    Raises:
        SignInError: No account matches. The hint suggests a similar username if there is one.
    """
    rows = await link.query(list_keys_by_username, normalize_username(typed))
    if rows:
        return rows
    everyone = await link.query(people.list_people)
    matches = await asyncio.to_thread(match_people, typed, everyone)
    if 0 < len(matches) <= _MAX_NAMESAKES:
        return [row for match in matches for row in await link.query(get_person_keys, match.person)]
    suggestion = await asyncio.to_thread(suggest_username, typed, everyone)
    if suggestion:
        hint = _("Did you mean “{word}”?").format(word=suggestion)
    else:
        hint = _("Check the username on your invitation. New accounts can take a moment to sync.")
    raise SignInError(_("Username not found."), location=typed.strip(), hint=hint)


class NotAnInvitationError(SignInError):
    """The input is not a known invitation code, but has as many words as a passphrase."""


class InvitationRequiredError(SignInError):
    """The account is not set up yet, or an invitation code was entered as the passphrase."""


class UsedInvitationError(SignInError):
    """The invitation code of `username` has been used. It may have become their passphrase."""

    def __init__(self, username: str) -> None:
        super().__init__(
            _("This invitation code has already been used."),
            hint=_("Sign in with your passphrase, or ask for a new invitation."),
        )
        self.username = username


def _reject_invitation_code(people: Sequence[PersonKeysRow], invitation: InvitationRow | None) -> None:
    """Raise if the code of `invitation` cannot be the account's passphrase, or if it has no passphrase yet.

    A used code can be, even if the school no longer keeps invitation codes.
    """
    username = people[0].username
    candidates = [row for row in people if invitation is None or invitation.person == row.person]
    if not candidates:
        raise SignInError(
            _("This invitation is not for “{username}”.").format(username=username),
            hint=_("Enter the username shown on the invitation."),
        )
    is_new = all(row.wrapped is None and not row.is_revoked for row in candidates)
    is_unused_code = invitation is not None and invitation.state != _USED
    if is_unused_code or (is_new and any(row.active for row in candidates)):
        raise InvitationRequiredError(
            _("This account has not been set up yet.")
            if is_new
            else _("This is an invitation code, not a passphrase."),
            location=username,
            hint=_("Use your invitation code to sign in for the first time."),
        )


async def _find_invitation(link: Link, school: School, code: str) -> InvitationRow | None:
    """Look up an invitation by its code. Raises `InvalidDataError` if the code is malformed."""
    rows = await link.query(get_invitation, derive_invitation_key(school.cluster_id, code).public)
    return rows[0] if rows else None


@dataclass(frozen=True, slots=True)
class FirstSignIn:
    """A validated invitation with new keys. Show the user `passphrase` before calling `publish`.

    If `is_code_kept` is set, the passphrase is the invitation's code.
    """

    name: str
    username: str
    passphrase: str = field(repr=False)
    is_code_kept: bool
    _session: Session = field(repr=False)
    _envelope: bytes = field(repr=False)

    async def publish(self) -> Session:
        """Register the new keys, using up the invitation, and return the session. Idempotent.

        Raises:
            SignInError: The invitation is no longer valid, or the command did not commit in time.
        """
        session = self._session
        label = _("First sign-in")
        timeouts = session.link.timeouts
        item = await session.link.call(Submit(self._envelope, None, label), timeout_s=timeouts.outbox_s)
        item = await session.wait_for_state(
            item, until=ItemState.ACCEPTED, timeout_s=timeouts.first_sign_in_s
        )
        if item.state is ItemState.REJECTED:
            raise SignInError(rejection_error(item, label).message, hint=_("Ask for a new invitation."))
        if not item.state.is_settled:
            raise SignInError(
                _("Your account setup is waiting for the school network."),
                hint=_("It will finish automatically. Sign in with your passphrase later."),
            )
        session.watch_access()
        return session


async def open_invitation(
    link: Link,
    *,
    code: str,
    user_data: Path,
    prepared: PreparedPassphrase | None = None,
    is_printed: bool = True,
) -> FirstSignIn:
    """Validate a seven-word invitation code and generate the user's keys and passphrase locally.

    Args:
        prepared: Used instead of a random passphrase.
        is_printed: The user has the code on paper, so the school may let it become their passphrase.

    Raises:
        SignInError: The code is malformed, unknown, already used or superseded.
    """
    school = await load_school(link)
    looks_like_passphrase = len(split_words(code)) in (STUDENT_PASSPHRASE_WORDS, STAFF_PASSPHRASE_WORDS)
    error_type = NotAnInvitationError if looks_like_passphrase else SignInError
    try:
        invitation = await _find_invitation(link, school, code)
    except InvitationError as error:
        raise error_type(str(error), hint=_("Check each word against your invitation.")) from error
    except InvalidDataError as error:
        raise SignInError(str(error), hint=_("Check each word against your invitation.")) from error
    if invitation is None:
        raise error_type(
            _("Invitation code not recognised."),
            hint=_("Check each word against your invitation. New invitations can take a moment to sync."),
        )
    row = (await link.query(get_person_keys, invitation.person))[0]
    if invitation.state == _USED:
        raise UsedInvitationError(row.username)
    if invitation.state != _OPEN:
        raise SignInError(
            _("This invitation has been cancelled or replaced by a newer one."),
            hint=_("Use your latest invitation, or ask for a new one."),
        )
    key = derive_invitation_key(school.cluster_id, code)
    person = Person(row.person, row.username, row.name, row.role, row.key + 1)
    keys = PersonKeys.generate()
    session = Session(link, school, person, keys, user_data)
    is_code_kept = is_printed and session.keeps_invitation_code(person.role)
    if is_code_kept:
        passphrase = " ".join(parse_words(code))
        wrapped = await asyncio.to_thread(
            wrap_person_keys, keys, passphrase, cluster_id=school.cluster_id, person=person.number
        )
    else:
        passphrase, wrapped = await asyncio.to_thread(
            wrap_with_new_passphrase,
            keys,
            STUDENT_PASSPHRASE_WORDS if person.role is Role.STUDENT else STAFF_PASSPHRASE_WORDS,
            cluster_id=school.cluster_id,
            person=person.number,
            prepared=prepared,
        )
    signing = keys.signing
    encryption = keys.encryption.public
    statement = acceptance_statement(school.cluster_id, person.number, signing.public, encryption, wrapped)
    command = InvitationAccept(person.number, signing.public, encryption, wrapped, statement.sign(signing))
    envelope = Envelope(
        invitation.invitation, random_bytes(CLIENT_SESSION_BYTES), 0, command.KIND, command.body()
    ).sign(school.cluster_id, key)
    return FirstSignIn(person.name, person.username, passphrase, is_code_kept, session, envelope.raw)


async def load_school(link: Link) -> School:
    """Return the settings of the school that this machine belongs to.

    Raises:
        NodeRequestError: With code "not_ready" if the machine has not joined a school.
    """
    rows = await link.query(get_school)
    if not rows:
        raise NodeRequestError(
            "not_ready",
            _("This computer has not joined a school yet."),
            hint=_("Join with a provisioning file, or create a school."),
        )
    return School(
        rows[0].cluster_id,
        rows[0].name,
        rows[0].zone,
        rows[0].student_pins,
        rows[0].safety_message,
        rows[0].sort_by_surname,
        rows[0].rules_version,
        rows[0].locale,
        rows[0].student_idle_minutes,
        rows[0].staff_idle_minutes,
        rows[0].keep_invitation_codes,
        rows[0].epoch,
    )

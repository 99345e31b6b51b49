"""Signing in: by login and passphrase, or the first time by the seven words of an invitation."""

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from lms_desktop.client.errors import NodeRefused, SignInFailed
from lms_desktop.client.link import Link
from lms_desktop.client.passphrase import whose_passphrase
from lms_desktop.client.session import Person, School, Session, refusal
from lms_desktop.protocol.local import ItemState, Submit
from lms_desktop.school import people
from lms_desktop.school.people import InvitationAccept, InvitationRow, KeysRow, Role
from lms_desktop.school.school import SchoolRow
from lms_desktop.translation import _, overheard
from lms_desktop.trust.envelope import LANE_BYTES, Envelope
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.keyring import (
    STAFF_WORDS,
    STUDENT_WORDS,
    InvitationError,
    PersonKeys,
    invitation_key,
    new_passphrase,
    wrap,
)
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.trust.words import split_words

_OPEN, _USED = 0, 1  # an invitation's state


async def sign_in(
    link: Link,
    *,
    login: str,
    passphrase: str,
    user_data: Path,
    meanwhile: Callable[[Session], None] | None = None,
) -> Session:
    """Unwrap a person's keys with their passphrase. Raises SignInFailed, FirstTime, NodeUnreachable.

    That takes a part of a second: `meanwhile` is given the session, still locked, to prepare what it can.
    """
    school, found = await asyncio.gather(
        school_of(link), link.query(KeysRow, "sign_in", login.strip().lower())
    )
    if not found:
        raise SignInFailed(
            _("There is no such login in this school."),
            where=login.strip(),
            next_step=_(
                "Check the login on your slip; a new account can take a moment to reach this computer."
            ),
        )
    await _refuse_slip(link, school, found, passphrase)
    row = await whose_passphrase(school.cluster_id, found, passphrase)
    person = Person(row.person, row.login, row.name, row.role, row.key)
    session = Session(link, school, person, None, user_data)
    opening = asyncio.create_task(session.open(row, passphrase))
    await asyncio.sleep(0)  # it has begun, in a thread
    if meanwhile is not None and not opening.done():
        meanwhile(session)
    await opening
    return session


class PassphraseTyped(SignInFailed):
    """These words are no slip's, and as many as a passphrase has."""


class FirstTime(SignInFailed):
    """What was typed for a passphrase is meant for a first sign-in: `open_invitation` takes it, or says why
    not."""


async def _refuse_slip(link: Link, school: School, people: Sequence[KeysRow], typed: str) -> None:
    """Raise FirstTime for the words of a slip, and for all that is typed by who has no passphrase yet;
    SignInFailed where the slip is for nobody of `people`, who have the login."""
    try:
        invitation = await _invitation(link, school, typed)
    except TrustError:
        invitation = None
    login = people[0].login
    meant = [row for row in people if invitation is None or invitation.person == row.person]
    if not meant:
        raise SignInFailed(
            _("This slip is not for the login “{login}”.").format(login=login),
            next_step=_("Type the login that stands on the slip."),
        )
    is_new = all(row.wrapped is None for row in meant)
    if invitation is not None or (is_new and any(row.active for row in meant)):
        raise FirstTime(
            _("This account has not been used yet.") if is_new else _("These are the words of a slip."),
            where=login,
            next_step=_("Use the invitation on your slip for the first sign-in."),
        )


async def _invitation(link: Link, school: School, words: str) -> InvitationRow | None:
    """What the words of a slip stand for, None where this school does not know it. Raises TrustError for
    words that no slip has."""
    found = await link.query(InvitationRow, "invitation", invitation_key(school.cluster_id, words).public)
    return found[0] if found else None


@dataclass(frozen=True, slots=True)
class FirstSignIn:
    """A good invitation: whose it is, and the passphrase made for them, to be shown before `publish`."""

    name: str
    login: str
    passphrase: str = field(repr=False)
    _session: Session = field(repr=False)
    _envelope: bytes = field(repr=False)

    async def publish(self) -> Session:
        """Publish the keys that were made here; the invitation is dead from then on. Safe to call again.

        Raises SignInFailed when it was used meanwhile, or when the class cannot decide at present.
        """
        session, label = self._session, _("First sign-in")
        timeouts = session.link.timeouts
        item = await session.link.call(Submit(self._envelope, None, label), timeout_s=timeouts.outbox_s)
        item = await session.follow(item, until=ItemState.ACCEPTED, timeout_s=timeouts.first_sign_in_s)
        if item.state is ItemState.REFUSED:
            raise SignInFailed(refusal(item, label).what, next_step=_("Ask for a new slip."))
        if not item.state.settled:
            raise SignInFailed(
                _("Too few of the school's computers are on to finish the first sign-in."),
                next_step=_("It is saved and finishes by itself: sign in with your passphrase then."),
            )
        return session


async def open_invitation(link: Link, *, words: str, user_data: Path) -> FirstSignIn:
    """Check the seven words of a slip; make the person's keys and passphrase here. Raises SignInFailed."""
    school = await school_of(link)
    like_passphrase = len(split_words(words)) in (STUDENT_WORDS, STAFF_WORDS)
    failed = PassphraseTyped if like_passphrase else SignInFailed
    try:
        invitation = await _invitation(link, school, words)
    except InvitationError as error:
        raise failed(overheard(str(error)), next_step=_("Compare each word with the slip.")) from error
    except TrustError as error:
        raise SignInFailed(overheard(str(error)), next_step=_("Compare each word with the slip.")) from error
    if invitation is None:
        raise failed(
            _("This slip is not known in this school."),
            next_step=_(
                "Compare each word with the slip; a new one can take a moment to reach this computer."
            ),
        )
    if invitation.state != _OPEN:
        raise SignInFailed(
            _("The words of this slip have been used: they work once.")
            if invitation.state == _USED
            else _("There is a newer slip than this one."),
            next_step=_("Type the passphrase that you wrote down the first time, or ask for a new slip.")
            if invitation.state == _USED
            else _("Use the newest slip, or ask for one."),
        )
    key = invitation_key(school.cluster_id, words)
    row = (await link.query(KeysRow, "keys", invitation.person))[0]
    person = Person(row.person, row.login, row.name, row.role, row.key + 1)
    passphrase = new_passphrase(STUDENT_WORDS if person.role is Role.STUDENT else STAFF_WORDS)
    keys = PersonKeys.generate()
    wrapped = await asyncio.to_thread(
        wrap, keys, passphrase, cluster_id=school.cluster_id, person=person.number
    )
    signing, sealing = keys.signing, keys.sealing.public
    claim = people.acceptance_message(school.cluster_id, person.number, signing.public, sealing, wrapped)
    command = InvitationAccept(person.number, signing.public, sealing, wrapped, signing.sign(claim))
    envelope = Envelope(
        invitation.invitation, random_bytes(LANE_BYTES), 0, command.KIND, command.body()
    ).sign(school.cluster_id, key)
    session = Session(link, school, person, keys, user_data)
    return FirstSignIn(person.name, person.login, passphrase, session, envelope.raw)


async def school_of(link: Link) -> School:
    """The school of this machine. Raises NodeRefused("not_ready") while it belongs to none."""
    found = await link.query(SchoolRow, "school")
    if not found:
        raise NodeRefused(
            "not_ready",
            _("This computer does not belong to a school yet."),
            next_step=_("Join with a provisioning file, or create a school."),
        )
    return School(found[0].cluster_id, found[0].name, found[0].zone, found[0].student_pins, found[0].care)

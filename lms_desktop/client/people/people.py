"""People: accounts, CSV rosters, invitations and their slips; and what administrators set for the school."""

import asyncio
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from lms_desktop.client.concurrency import for_each
from lms_desktop.client.errors import BadFile, BadInput, unreadable
from lms_desktop.client.files import documents
from lms_desktop.client.files.documents import Slip
from lms_desktop.client.files.roster import NewPerson, Roster, read_roster
from lms_desktop.client.session import Role, Sent, Session
from lms_desktop.csvfile import MAX_BYTES, BadTable
from lms_desktop.protocol.local import GetDecision
from lms_desktop.school import deadlines, outcomes
from lms_desktop.school.people import (
    AccountRow,
    KeysRow,
    PersonAdd,
    PersonInvite,
    PersonRename,
    PersonSetActive,
    PersonSetRole,
)
from lms_desktop.school.school import SchoolEdit
from lms_desktop.translation import N_, _
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.keyring import invitation_key, new_invitation

HANDED_OVER_AT_ONCE = 64
LOOK_AGAIN_S = 0.2
LOGIN_TAKEN = N_("Another person already has this login. Choose another.")
ROLES = {
    Role.STUDENT: N_("Student"),
    Role.INSTRUCTOR: N_("Instructor"),
    Role.ADMINISTRATOR: N_("Administrator"),
}


@dataclass(frozen=True, slots=True)
class RosterPreview:
    """What importing a roster would do. `awaited` are those of its people whom the school has already, and
    who have never signed in."""

    file_name: str
    roster: Roster
    awaited: tuple[AccountRow, ...]


@dataclass(frozen=True, slots=True)
class Invited:
    """What became of many invitations: the slips, and whose the class refused, with why."""

    slips: tuple[Slip, ...]
    refused: tuple[tuple[Slip, str], ...]
    waiting: int  # of the slips: how many take effect only once enough machines are on


async def people(session: Session) -> list[AccountRow]:
    """Everyone, by name."""
    return await session.query(AccountRow, "accounts")


async def add_person(session: Session, *, person: NewPerson) -> Slip:
    """Add one person and make their invitation. Raises BadInput, Refused."""
    slip, command = _invite(session, person)
    await _refuse_taken(session, slip.login)
    await session.send(command, label=_("New person {name}").format(name=slip.name))
    return slip


async def preview_roster(session: Session, *, path: Path) -> RosterPreview:
    """Read a CSV (comma or semicolon, with or without BOM) and say what importing it would do.

    Raises BadFile where the file cannot be read or has no usable header.
    """
    try:
        data = await asyncio.to_thread(_read, path)
    except OSError as error:
        raise unreadable(path.name, error) from error
    school = {row.login: row for row in await people(session)}
    try:
        roster = await asyncio.to_thread(read_roster, data, school.keys())
    except BadTable as error:
        raise BadFile(str(error), where=path.name) from error
    known = (school[row.known] for row in roster.bad if row.known)
    return RosterPreview(path.name, roster, never_signed_in(known))


def never_signed_in(everyone: Iterable[AccountRow]) -> tuple[AccountRow, ...]:
    """Those of them who could and never did, each once."""
    return tuple(dict.fromkeys(row for row in everyone if row.active and not row.signed_in_before))


async def import_roster(
    session: Session, *, preview: RosterPreview, on_progress: Callable[[int], None] = lambda done: None
) -> Invited:
    """Add the people of a preview, many at a time; `on_progress` is told how many the class has decided.
    Who took a login since the preview keeps it.

    Each goes in a lane of its own, so that no one waits for another. Raises NodeRefused, NodeUnreachable:
    then some may have been added, whose slips are lost: `invite_many` makes new ones.
    """
    taken = {row.login for row in await people(session)}
    made = await asyncio.to_thread(lambda: [_invite(session, one) for one in preview.roster.people])
    new = [(slip, command) for slip, command in made if slip.login not in taken]
    late = tuple((slip, _(LOGIN_TAKEN)) for slip, _command in made if slip.login in taken)
    done = await _invite_all(session, new, lambda decided: on_progress(len(late) + decided))
    return replace(done, refused=late + done.refused)


async def invite_many(
    session: Session,
    *,
    people: Sequence[AccountRow],
    on_progress: Callable[[int], None] = lambda done: None,
) -> Invited:
    """New invitations for all of these, as `import_roster`; unused ones that they have die."""
    made = await asyncio.to_thread(lambda: [_renew(session, one) for one in people])
    return await _invite_all(session, made, on_progress)


_Invitation = tuple[Slip, PersonAdd | PersonInvite]


async def _invite_all(
    session: Session, invitations: Sequence[_Invitation], on_progress: Callable[[int], None]
) -> Invited:
    keys = session.keys

    def sign() -> list[tuple[Slip, Envelope]]:
        return [(slip, session.sign(keys, session.new_place(), command)) for slip, command in invitations]

    made = await asyncio.to_thread(sign)

    async def hand_over(one: tuple[Slip, Envelope]) -> None:
        slip, envelope = one
        await session.hand_over(envelope, None, _("Invitation for {name}").format(name=slip.name))

    await for_each(made, hand_over, at_once=HANDED_OVER_AT_ONCE)
    codes = await _decisions(session, [_key(envelope) for _slip, envelope in made], on_progress)
    refused = tuple(
        (slip, outcomes.sentence(code)) for slip, envelope in made if (code := codes.get(_key(envelope)))
    )
    slips = tuple(slip for slip, envelope in made if not codes.get(_key(envelope)))
    return Invited(slips, refused, len(made) - len(codes))


def _key(envelope: Envelope) -> tuple[int, bytes, int]:
    return envelope.author, envelope.lane, envelope.seq


async def _decisions(
    session: Session, made: Sequence[tuple[int, bytes, int]], on_progress: Callable[[int], None]
) -> dict[tuple[int, bytes, int], int]:
    """Outcome codes by key, of all that are decided by the time that nothing was for `commit_s`."""
    codes: dict[tuple[int, bytes, int], int] = {}
    loop = asyncio.get_running_loop()
    give_up = loop.time() + session.link.timeouts.commit_s
    while len(codes) < len(made) and loop.time() < give_up:
        waiting = {item.key for item in await session.outbox() if not item.state.settled}
        news = [key for key in made if key not in codes and key not in waiting]
        for start in range(0, len(news), HANDED_OVER_AT_ONCE):
            part = news[start : start + HANDED_OVER_AT_ONCE]
            found = await asyncio.gather(*(session.link.call(GetDecision(*key)) for key in part))
            codes |= {
                key: decided.code for key, decided in zip(part, found, strict=True) if decided is not None
            }
        if news:
            give_up = loop.time() + session.link.timeouts.commit_s
            on_progress(len(codes))
        else:
            await asyncio.sleep(LOOK_AGAIN_S)
    return codes


async def invite_again(session: Session, *, person: AccountRow) -> Slip:
    """A new invitation for someone who lost slip or passphrase; an unused one dies. Raises Refused."""
    slip, command = _renew(session, person)
    await session.send(command, label=_("New invitation for {name}").format(name=person.name))
    return slip


async def set_active(session: Session, *, person: int, active: bool) -> Sent:
    """Close an account, or open it again."""
    return await session.send(
        PersonSetActive(person, active), label=_("Account on") if active else _("Account off")
    )


async def set_role(session: Session, *, person: int, role: Role) -> Sent:
    """Give a person another role. Raises Refused: for the last administrator, and for who is on the staff of
    a course, or enrolled in one, that the role could not be in."""
    return await session.send(PersonSetRole(person, role), label=_("Role of a person"))


async def rename(session: Session, *, person: int, name: str, login: str) -> Sent:
    """Give a person this name and login. Raises BadInput, Refused."""
    command = PersonRename(person, " ".join(name.split()), login.strip().lower())
    await _refuse_taken(session, command.login, person)
    return await session.send(command, label=_("Name and login of a person"))


async def _refuse_taken(session: Session, login: str, person: int = 0) -> None:
    """Raise BadInput where somebody else than this person has the login."""
    if any(row.person != person for row in await session.query(KeysRow, "sign_in", login)):
        raise BadInput(_(LOGIN_TAKEN), where=_("Login"))


async def save_slips(
    session: Session, *, slips: tuple[Slip, ...], destination: Path, per_page: int = 1
) -> Path:
    """Write slips as a PDF, one to three a page. Raises DocumentFailed."""
    data = await slips_pdf(slips=slips, per_page=per_page)
    return await asyncio.to_thread(documents.write_file, destination, data)


async def slips_pdf(*, slips: tuple[Slip, ...], per_page: int = 1) -> bytes:
    """Slips as a PDF for printing, one to three a page."""
    return await asyncio.to_thread(documents.slips, slips, per_page=per_page)


def _invite(session: Session, person: NewPerson) -> tuple[Slip, PersonAdd]:
    words = new_invitation()
    name, login = person.name.strip(), person.login.strip().lower()
    key = invitation_key(session.cluster_id, words)
    command = PersonAdd(name, login, person.role, key.public)
    return Slip(name, login, person.role, words, session.school), command


def _renew(session: Session, person: AccountRow) -> tuple[Slip, PersonInvite]:
    words = new_invitation()
    key = invitation_key(session.cluster_id, words)
    slip = Slip(person.name, person.login, person.role, words, session.school)
    return slip, PersonInvite(person.person, key.public)


def _read(path: Path) -> bytes:
    with path.open("rb") as file:
        return file.read(MAX_BYTES + 1)


async def edit_school(session: Session, *, name: str, zone: str, student_pins: bool, care: str) -> Sent:
    """Change the school's settings, see `SchoolEdit`. No due time moves: each is a moment, and is told in the
    new zone from then on. Raises BadInput, Refused."""
    if zone not in deadlines.zones():
        raise BadInput(
            _("“{zone}” is not a time zone.").format(zone=zone),
            next_step=_("Choose one of the list, such as Europe/Paris."),
        )
    sent = await session.send(
        SchoolEdit(" ".join(name.split()), zone, student_pins, care.strip()),
        label=_("Settings of the school"),
    )
    await session.look_at_school()
    return sent

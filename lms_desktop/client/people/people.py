"""Manage user accounts, invitations and school settings."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from lms_desktop.client.cohorts.cohorts import load_labelled_cohorts, titles_by_member
from lms_desktop.client.concurrency import run_concurrently
from lms_desktop.client.errors import ClientError, InvalidInputError
from lms_desktop.client.files import printouts
from lms_desktop.client.files.printouts import PrintableInvitation
from lms_desktop.client.files.secret_files import remember_secret_file
from lms_desktop.client.formatting import normalize_username
from lms_desktop.client.people.names import clean_name, sort_name
from lms_desktop.client.session import Role, Session, WriteResult
from lms_desktop.i18n import N_, _
from lms_desktop.protocol.local import GetCommandResult
from lms_desktop.school import deadlines, outcomes
from lms_desktop.school.machines.lifecycle import SchoolEdit
from lms_desktop.school.people import people as school_people
from lms_desktop.school.people.people import (
    AccountRow,
    PersonAdd,
    PersonInvite,
    PersonRename,
    PersonRow,
    PersonSetActive,
    PersonSetRole,
    get_person,
    list_keys_by_username,
)
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.keyring import derive_invitation_key, generate_invitation_code

MAX_CONCURRENT_REQUESTS = 64
BATCH_SIZE = 500
"""How many invitations are sent at a time, because the outbox limits each author's pending commands."""
POLL_INTERVAL_S = 0.2
USERNAME_TAKEN = N_("This username is already in use. Choose another.")
ROLE_LABELS = {
    Role.STUDENT: N_("Student"),
    Role.INSTRUCTOR: N_("Instructor"),
    Role.ADMINISTRATOR: N_("Administrator"),
}


@dataclass(frozen=True, slots=True)
class NewPerson:
    """A person to add. The hashes are described at `RosterHash`."""

    username: str
    name: str
    role: Role = Role.STUDENT
    id_hash: bytes = b""
    email_hash: bytes = b""
    surname: str = ""
    student_number: str = ""


@dataclass(frozen=True, slots=True)
class InvitationResult:
    """The result of a bulk invitation.

    Attributes:
        invitations: The invitations that were accepted or are still pending.
        rejected: The others, each with an error message.
        pending: How many of `invitations` have not committed, and so cannot be used yet.
        unsent: How many people were left when it stopped early.
        failure: The error that stopped it, if any. The pending invitations may then never commit.
    """

    invitations: tuple[PrintableInvitation, ...]
    rejected: tuple[tuple[PrintableInvitation, str], ...]
    pending: int
    unsent: int = 0
    failure: str = ""


InvitationSaver = Callable[[Sequence[PrintableInvitation]], Awaitable[None]]


async def list_accounts(session: Session) -> list[AccountRow]:
    """Return every account in the school, sorted by name."""
    return await session.query(school_people.list_accounts)


async def add_person(session: Session, *, person: NewPerson) -> PrintableInvitation:
    """Create an account and return its invitation.

    Raises:
        InvalidInputError: The name or username is invalid, or the username is taken.
        CommandRejectedError: The command was rejected.
    """
    invitation, command = _prepare_new_account(session, person)
    await _check_username_available(session, invitation.username)
    await session.send(command, label=_("Add {name}").format(name=invitation.name))
    return invitation


def filter_never_signed_in(accounts: Iterable[AccountRow]) -> tuple[AccountRow, ...]:
    """Return the active accounts that have never signed in, without duplicates."""
    return tuple(dict.fromkeys(row for row in accounts if row.active and not row.has_signed_in))


async def add_people(
    session: Session,
    *,
    people: Sequence[NewPerson],
    on_progress: Callable[[int], None],
    should_stop: Callable[[], bool],
    before_inviting: InvitationSaver | None = None,
) -> InvitationResult:
    """Create accounts in bulk, rejecting usernames that are taken.

    If the node fails or loses its quorum, this stops and returns the invitations sent so far.

    Args:
        on_progress: Called with the number of people processed so far.
        should_stop: Polled between batches.
        before_inviting: Receives the codes before any account exists, so that a crash cannot lose them.
            If it raises, nobody is added.
    """
    taken = {row.username for row in await list_accounts(session)}
    prepared = await asyncio.to_thread(lambda: [_prepare_new_account(session, person) for person in people])
    new = [(invitation, command) for invitation, command in prepared if invitation.username not in taken]
    conflicts = tuple(
        (invitation, _(USERNAME_TAKEN)) for invitation, _command in prepared if invitation.username in taken
    )
    if before_inviting is not None:
        await before_inviting([invitation for invitation, _command in new])
    result = await _send_invitations(
        session, new, lambda committed: on_progress(len(conflicts) + committed), should_stop
    )
    return replace(result, rejected=conflicts + result.rejected)


async def reinvite_all(
    session: Session,
    *,
    people: Sequence[AccountRow],
    on_progress: Callable[[int], None] = lambda done: None,
) -> InvitationResult:
    """Reset passphrases in bulk, like `reinvite`. Progress and errors are as in `add_people`.

    Anyone whose earlier reset still waits in the outbox is rejected. The two could commit in either order, so
    nobody would know which invitation works.
    """
    waiting = {item.label for item in await session.outbox() if not item.state.is_settled}
    prepared = await asyncio.to_thread(lambda: [_prepare_reinvitation(session, person) for person in people])
    new = [pair for pair in prepared if _outbox_label(pair[0], PersonInvite.KIND) not in waiting]
    reason = _("An earlier reset is still pending. Use its invitation, or wait until it has finished.")
    repeated = tuple(
        (invitation, reason)
        for invitation, command in prepared
        if _outbox_label(invitation, command.KIND) in waiting
    )
    result = await _send_invitations(session, new, on_progress)
    return replace(result, rejected=repeated + result.rejected)


def _outbox_label(invitation: PrintableInvitation, kind: int) -> str:
    if kind == PersonAdd.KIND:
        return _("Invitation for {name}").format(name=invitation.name)
    return _("Reset passphrase of {name} ({username})").format(
        name=invitation.name, username=invitation.username
    )


_PreparedInvitation = tuple[PrintableInvitation, PersonAdd | PersonInvite]


async def _send_invitations(
    session: Session,
    prepared: Sequence[_PreparedInvitation],
    on_progress: Callable[[int], None],
    should_stop: Callable[[], bool] = lambda: False,
) -> InvitationResult:
    await session.confirm_commands([command for _invitation, command in prepared])
    keys = session.keys

    def sign() -> list[tuple[PrintableInvitation, Envelope]]:
        return [
            (invitation, session.sign(keys, session.new_command_id(), command))
            for invitation, command in prepared
        ]

    signed = await asyncio.to_thread(sign)

    async def enqueue(pair: tuple[PrintableInvitation, Envelope]) -> None:
        invitation, envelope = pair
        await session.enqueue(envelope, None, _outbox_label(invitation, envelope.kind))

    codes: dict[tuple[int, bytes, int], int] = {}
    sent = 0
    failure = ""
    try:
        while len(codes) == sent < len(signed) and not should_stop():
            batch = signed[sent : sent + BATCH_SIZE]
            sent += len(batch)
            await run_concurrently(batch, enqueue, limit=MAX_CONCURRENT_REQUESTS)
            batch_codes = await _wait_for_outcomes(
                session,
                [_command_key(envelope) for _invitation, envelope in batch],
                lambda done: on_progress(len(codes) + done),
            )
            codes.update(batch_codes)
    except ClientError as error:
        failure = error.message
    del signed[sent:]
    rejected = tuple(
        (invitation, outcomes.outcome_message(code))
        for invitation, envelope in signed
        if (code := codes.get(_command_key(envelope)))
    )
    accepted = tuple(invitation for invitation, envelope in signed if not codes.get(_command_key(envelope)))
    return InvitationResult(accepted, rejected, sent - len(codes), len(prepared) - sent, failure)


def _command_key(envelope: Envelope) -> tuple[int, bytes, int]:
    return envelope.author, envelope.client_session, envelope.seq


async def _wait_for_outcomes(
    session: Session, keys: Sequence[tuple[int, bytes, int]], on_progress: Callable[[int], None]
) -> dict[tuple[int, bytes, int], int]:
    """Return outcome codes by command key, giving up after one commit timeout without progress.

    It gives up sooner if there is no quorum to begin with.
    """
    timeouts = session.link.timeouts
    patience_s = timeouts.commit_s if (await session.status()).quorum else timeouts.quorum_s
    codes: dict[tuple[int, bytes, int], int] = {}
    loop = asyncio.get_running_loop()
    deadline = loop.time() + patience_s
    while len(codes) < len(keys) and loop.time() < deadline:
        pending = {item.key for item in await session.outbox() if not item.state.is_settled}
        settled = [key for key in keys if key not in codes and key not in pending]
        for start in range(0, len(settled), MAX_CONCURRENT_REQUESTS):
            batch = settled[start : start + MAX_CONCURRENT_REQUESTS]
            results = await asyncio.gather(*(session.link.call(GetCommandResult(*key)) for key in batch))
            codes |= {
                key: outcome.code for key, outcome in zip(batch, results, strict=True) if outcome is not None
            }
        if settled:
            deadline = loop.time() + patience_s
            on_progress(len(codes))
        else:
            await asyncio.sleep(POLL_INTERVAL_S)
    return codes


async def reinvite(session: Session, *, person: PersonRow) -> PrintableInvitation:
    """Reset a person's passphrase, or replace their lost invitation, and return the new invitation.

    Once the command commits, their keys and any unused invitation are revoked.

    Raises:
        CommandRejectedError: The user may not invite this person.
    """
    invitation, command = _prepare_reinvitation(session, person)
    await session.send(command, label=_outbox_label(invitation, command.KIND))
    return invitation


async def set_active(session: Session, *, person: int, active: bool) -> WriteResult:
    """Deactivate or reactivate an account."""
    name = next((row.name for row in await session.query(get_person, person)), "")
    label = _("Reactivate {name}") if active else _("Deactivate {name}")
    return await session.send(PersonSetActive(person, active), label=label.format(name=name))


async def set_role(session: Session, *, person: int, role: Role) -> WriteResult:
    """Change a person's role.

    Raises:
        CommandRejectedError: They are the last administrator, or the new role conflicts with a course
            that they teach or attend.
    """
    return await session.send(PersonSetRole(person, role), label=_("Change role"))


async def rename(
    session: Session, *, person: int, name: str, username: str, surname: str = ""
) -> WriteResult:
    """Change a person's name, username and `Surname`.

    Raises:
        InvalidInputError: Either is invalid, or the username is taken.
        CommandRejectedError: The command was rejected.
    """
    account = next((row for row in await list_accounts(session) if row.person == person), None)
    hashes = (account.id_hash, account.email_hash) if account else (b"", b"")
    name = clean_name(name)
    surname = clean_name(surname)
    command = PersonRename(
        person,
        name,
        normalize_username(username),
        *hashes,
        surname,
        sort_name(name, surname),
        student_number=account.student_number if account else "",
    )
    await _check_username_available(session, command.username, person)
    return await session.send(command, label=_("Change name and username"))


async def _check_username_available(session: Session, username: str, person: int = 0) -> None:
    """Raise `InvalidInputError` if anyone other than `person` has the username."""
    if any(row.person != person for row in await session.query(list_keys_by_username, username)):
        raise InvalidInputError(_(USERNAME_TAKEN), location=_("Username"))


async def sort_by_class(
    session: Session, invitations: Sequence[PrintableInvitation]
) -> tuple[PrintableInvitation, ...]:
    """Return the invitations with their people's classes, sorted by first class and then by name."""
    classes = titles_by_member(await load_labelled_cohorts(session))
    people = await session.query(school_people.list_people)
    ranks = {row.username: rank for rank, row in enumerate(people)}
    titles = {row.username: tuple(classes[row.person]) for row in people}
    labelled = [replace(entry, classes=titles.get(entry.username, ())) for entry in invitations]
    return tuple(sorted(labelled, key=lambda entry: (entry.classes[:1], ranks.get(entry.username, 0))))


async def save_invitations(
    session: Session, *, invitations: tuple[PrintableInvitation, ...], destination: Path, per_page: int = 1
) -> Path:
    """Write invitations to a PDF file, one to three per page, and return its path.

    Raises:
        FileWriteError: The file cannot be written.
    """
    data = await render_invitations_pdf(invitations=invitations, per_page=per_page)
    await asyncio.to_thread(printouts.write_file, destination, data)
    await remember_invitations(session, destination)
    return destination


async def remember_invitations(session: Session, path: Path) -> None:
    """Record a saved file of invitations for the reminder at sign-out."""
    is_administrator = session.person.role is Role.ADMINISTRATOR
    await asyncio.to_thread(
        remember_secret_file, session.user_data, path, for_administrators=is_administrator
    )


async def render_invitations_pdf(*, invitations: tuple[PrintableInvitation, ...], per_page: int = 1) -> bytes:
    """Render invitations as a printable PDF, one to three per page."""
    return await printouts.render_invitations(invitations, per_page=per_page)


def _prepare_new_account(session: Session, person: NewPerson) -> tuple[PrintableInvitation, PersonAdd]:
    code = generate_invitation_code()
    name = clean_name(person.name)
    username = normalize_username(person.username)
    key = derive_invitation_key(session.cluster_id, code)
    command = PersonAdd(
        name,
        username,
        person.role,
        key.public,
        person.id_hash,
        person.email_hash,
        person.surname,
        sort_name(name, person.surname),
        person.student_number,
    )
    is_kept = session.keeps_invitation_code(person.role)
    invitation = PrintableInvitation(
        name, username, person.role, code, session.school, is_kept=is_kept, locale=session.school_locale
    )
    return invitation, command


def _prepare_reinvitation(session: Session, person: PersonRow) -> tuple[PrintableInvitation, PersonInvite]:
    code = generate_invitation_code()
    key = derive_invitation_key(session.cluster_id, code)
    is_kept = session.keeps_invitation_code(person.role)
    invitation = PrintableInvitation(
        person.name,
        person.username,
        person.role,
        code,
        session.school,
        is_kept=is_kept,
        locale=session.school_locale,
    )
    return invitation, PersonInvite(person.person, key.public)


async def edit_school(  # noqa: PLR0913
    session: Session,
    *,
    name: str,
    zone: str,
    student_pins: bool,
    safety_message: str,
    sort_by_surname: bool = True,
    locale: str | None = None,
    student_idle_minutes: int | None = None,
    staff_idle_minutes: int | None = None,
    keep_invitation_codes: bool | None = None,
) -> WriteResult:
    """Update the school's settings. See `SchoolEdit` for the fields. None leaves a field as it is.

    Due dates are absolute instants, so a new time zone changes only how they are displayed.

    Raises:
        InvalidInputError: A field is invalid.
        CommandRejectedError: The user is not an administrator.
    """
    if zone not in deadlines.zone_names():
        raise InvalidInputError(
            _("“{zone}” is not a valid time zone.").format(zone=zone),
            hint=_("Choose one from the list, such as Europe/Paris."),
        )
    if locale is None:
        locale = session.school_locale.tag
    if keep_invitation_codes is None:
        keep_invitation_codes = session.keep_invitation_codes
    sent = await session.send(
        SchoolEdit(
            " ".join(name.split()),
            zone,
            student_pins,
            safety_message.strip(),
            sort_by_surname,
            locale,
            student_idle_minutes=student_idle_minutes or session.student_idle_minutes,
            staff_idle_minutes=staff_idle_minutes or session.staff_idle_minutes,
            keep_invitation_codes=keep_invitation_codes,
        ),
        label=_("School settings"),
    )
    await session.refresh_settings()
    return sent

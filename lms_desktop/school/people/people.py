"""User accounts with their roles, keys and invitations.

A reset *revokes* a person's keys by clearing their current public and wrapped keys.
Nothing can then be verified with them or wrapped for them. ``school_person_keys`` keeps the public keys, so
that old signatures can still be attributed. Deactivation clears only the encryption key, until reactivation.
"""

from collections.abc import Collection
from enum import IntEnum
from typing import Annotated, Literal

from lms_desktop.assessment.quiz import QuizSettings
from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.erasures import Departure, require_not_returned
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.rules import (
    CommandContext,
    PrincipalKind,
    RuleResult,
    add_principal,
    column_eraser,
    insert,
    register_tables,
    require,
    require_no_row,
    require_row,
    require_unused_signing_key,
    rule,
    select_int,
)
from lms_desktop.school.schema import (
    ERASED_TEXT,
    ERASED_USERNAME,
    Command,
    Database,
    Erasable,
    Name,
    Number,
    Numbers,
    PublicKey,
    Signature,
    Username,
    length_range,
    single_line,
)
from lms_desktop.school.waits import WaitKind, cancel_waits_by, running_wait
from lms_desktop.school.years import course_finished_sql
from lms_desktop.trust.primitives import is_valid_encryption_key
from lms_desktop.trust.statements import (
    acceptance_statement,
)
from lms_desktop.wire import MAX_ARRAY_ITEMS, decode


class Role(IntEnum):
    """A person's school-wide role. The values are part of the wire format."""

    ADMINISTRATOR = 1
    INSTRUCTOR = 2
    STUDENT = 3


PersonName = Annotated[Name, Erasable(ERASED_TEXT)]
Surname = Annotated[str, single_line(limits.MAX_NAME_LENGTH, allow_empty=True), Erasable("")]
"""The part of a name by which it is sorted. If empty, the app guesses it."""
SortName = Annotated[bytes, length_range(0, limits.MAX_NAME_LENGTH), Erasable(b"")]
"""A collation key. The app derives it, because nodes may have different Unicode versions."""
NAME_ORDER_SQL = (
    "iif((SELECT sort_by_surname FROM school_settings WHERE id = 1), p.sort_name, 0), p.name, p.person"
)
"""The ORDER BY terms for ``school_people p``, following the school's setting."""
StudentNumber = Annotated[str, single_line(limits.MAX_NAME_LENGTH, allow_empty=True), Erasable("")]
"""A roster's ID in readable form. It is empty unless the school prints it on report cards."""
ROSTER_HASH_BYTES = 16
RosterHash = Annotated[bytes, length_range(0, ROSTER_HASH_BYTES), Erasable(b"")]
"""A hash of an external ID or email address, by which later rosters are matched. Empty if unknown."""
WrappedKeysBytes = Annotated[bytes, length_range(1, limits.MAX_WRAPPED_PERSON_KEYS_BYTES)]


UNUSABLE_INVITATION_PREFIX = b"no code opens it"
"""Starts the key of an invitation with which a repair revokes someone's keys. It has no code to hand out."""


class WrappedKeysSet(Command):
    """Store the author's passphrase-wrapped keys, on creating a school.

    It has no effect once keys are stored. A thief could otherwise destroy those that recover unsent work.
    """

    wrapped: WrappedKeysBytes


class PersonAdd(Command):
    """Create an account and its invitation (administrators). Each gets a principal ID, the person first."""

    name: PersonName
    username: Username
    role: Role
    invitation: PublicKey
    id_hash: RosterHash = b""
    email_hash: RosterHash = b""
    surname: Surname = ""
    sort_name: SortName = b""
    student_number: StudentNumber = ""


class PersonInvite(Command):
    """Issue a new invitation, revoking earlier ones, after an invitation or passphrase is lost.

    Administrators may invite anyone. Instructors may invite their own students.
    This also revokes the person's keys.
    """

    person: Number
    invitation: PublicKey


class InvitationAccept(Command):
    """Publish a person's newly generated keys. Signed by the invitation, which this uses up.

    ``proof`` is the new signing key's signature of `acceptance_statement`.
    """

    person: Number
    signing: PublicKey
    encryption: PublicKey
    wrapped: WrappedKeysBytes
    proof: Signature


class PersonSetActive(Command):
    """Deactivate or reactivate an account (administrators)."""

    person: Number
    active: bool


class PersonSetRole(Command):
    """Change a person's role (administrators). Rejected while it conflicts with a course membership."""

    person: Number
    role: Role


class PersonRename(Command):
    """Change a person's name and username (administrators). Also names the first administrator."""

    person: Number
    name: PersonName
    username: Username
    id_hash: RosterHash = b""
    email_hash: RosterHash = b""
    surname: Surname = ""
    sort_name: SortName = b""
    departure: Departure = 0
    student_number: StudentNumber = ""


class InvitationState(IntEnum):
    """The lifecycle state of an invitation."""

    OPEN = 0
    USED = 1
    REPLACED = 2


register_tables("""
CREATE TABLE IF NOT EXISTS school_people (
    person INTEGER PRIMARY KEY,
    name TEXT NOT NULL,
    surname TEXT NOT NULL DEFAULT '',
    sort_name BLOB NOT NULL DEFAULT x'',
    username TEXT NOT NULL,
    id_hash BLOB NOT NULL DEFAULT x'',
    email_hash BLOB NOT NULL DEFAULT x'',
    student_number TEXT NOT NULL DEFAULT '',
    role INTEGER NOT NULL,
    key INTEGER NOT NULL,
    encryption BLOB,
    wrapped BLOB,
    first_key INTEGER NOT NULL DEFAULT 0, -- the oldest generation that the current passphrase opens
    earlier_keys BLOB NOT NULL DEFAULT x'',
    timestamp INTEGER NOT NULL,
    position INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS school_people_username ON school_people (username);
CREATE TABLE IF NOT EXISTS school_person_keys (
    person INTEGER NOT NULL,
    key INTEGER NOT NULL,
    signing BLOB NOT NULL,
    encryption BLOB NOT NULL,
    wrapped BLOB, -- this and earlier_keys are set when the keys are revoked or changed
    earlier_keys BLOB,
    timestamp INTEGER NOT NULL,
    PRIMARY KEY (person, key)
) WITHOUT ROWID;
CREATE INDEX IF NOT EXISTS school_person_keys_signing ON school_person_keys (signing);
CREATE TABLE IF NOT EXISTS school_invitations (
    invitation INTEGER PRIMARY KEY,
    person INTEGER NOT NULL,
    state INTEGER NOT NULL,
    author INTEGER NOT NULL,
    author_key INTEGER NOT NULL,
    timestamp INTEGER NOT NULL,
    closed_at INTEGER
);
CREATE INDEX IF NOT EXISTS school_invitations_person ON school_invitations (person, state);
""")
"""Usernames are not unique here, because a uniqueness rule would replay differently after a purge."""
_ERASED_VALUES: dict[str, str | bytes] = {
    "name": ERASED_TEXT,
    "surname": "",
    "sort_name": b"",
    "username": ERASED_USERNAME,
    "id_hash": b"",
    "email_hash": b"",
    "student_number": "",
}
erase_names = column_eraser("school_people", **_ERASED_VALUES)


def role_of(db: Database, person: int) -> Role:
    """Return a person's role. Reject the command if the person does not exist."""
    row = require_row(
        db, Outcome.UNKNOWN_PERSON, "SELECT role FROM school_people WHERE person = ?", (person,)
    )
    return Role(row[0])


def key_generation_of(db: Database, person: int) -> int:
    """Return the generation of a person's newest keys, or 0 before their first sign-in."""
    return select_int(db, "SELECT key FROM school_people WHERE person = ?", (person,))


def require_administrator(db: Database, ctx: CommandContext) -> None:
    """Reject the command unless its author is an administrator."""
    require(role_of(db, ctx.author) is Role.ADMINISTRATOR, Outcome.NOT_ADMINISTRATOR)


def is_established(db: Database, person: int) -> bool:
    """Return whether a person is an administrator whom the recovery kit has not recently appointed."""
    return role_of(db, person) is Role.ADMINISTRATOR and not running_wait(db, WaitKind.PROBATION, person)


def require_established(db: Database, ctx: CommandContext) -> None:
    """Reject a command with which a stolen kit could destroy data or keep the administrators from acting."""
    require_administrator(db, ctx)
    require(is_established(db, ctx.author), Outcome.PROVISIONAL_ADMINISTRATOR)


def _protect_administrators(db: Database, ctx: CommandContext, *affected_roles: Role) -> None:
    if Role.ADMINISTRATOR in affected_roles:
        require_established(db, ctx)


def end_grants(db: Database, column: Literal["person", "public", "kind"], value: int | bytes) -> None:
    """Revoke the paired devices that have `value` in `column`, and delete the keys wrapped for them."""
    sql = f"UPDATE school_devices SET expires = 0, label = '', wrapped = x'', pins = x'' WHERE {column} = ?"
    db.execute(sql, (value,))


def _require_active(db: Database, person: int) -> None:
    require(
        select_int(db, "SELECT active FROM school_principals WHERE number = ?", (person,)),
        Outcome.PERSON_INACTIVE,
    )


def _invite(db: Database, person: int, public: bytes, ctx: CommandContext) -> int:
    invitation = add_principal(db, PrincipalKind.INVITATION, public)
    insert(
        db,
        "school_invitations",
        invitation=invitation,
        person=person,
        state=InvitationState.OPEN,
        author=ctx.author,
        author_key=key_generation_of(db, ctx.author),
        timestamp=ctx.timestamp,
    )
    return invitation


def _close_invitations(
    db: Database, person: int, state: InvitationState, ctx: CommandContext
) -> tuple[int, ...]:
    closed = db.execute(
        "SELECT invitation FROM school_invitations WHERE person = ? AND state = ? ORDER BY invitation",
        (person, InvitationState.OPEN),
    ).fetchall()
    for (invitation,) in closed:
        db.execute(
            "UPDATE school_invitations SET state = ?, closed_at = ? WHERE invitation = ?",
            (state, ctx.timestamp, invitation),
        )
        db.execute("UPDATE school_principals SET active = 0 WHERE number = ?", (invitation,))
    return tuple(invitation for (invitation,) in closed)


def close_invitations_from(
    db: Database, author: int, ctx: CommandContext, roles: Collection[Role] = tuple(Role)
) -> None:
    """Close the open invitations that `author` created for people who have one of `roles`."""
    sql = "SELECT person FROM school_invitations WHERE author = ? AND state = ? ORDER BY invitation"
    for (person,) in db.execute(sql, (author, InvitationState.OPEN)).fetchall():
        if role_of(db, person) in roles:
            _close_invitations(db, person, InvitationState.REPLACED, ctx)


def _close_credentials_from(db: Database, author: int, ctx: CommandContext) -> Changes:
    """Close the invitations and join tokens with which `author`, or a thief of their key, could return.

    Their waiting changes are cancelled too.
    """
    close_invitations_from(db, author, ctx)
    return Changes.PEOPLE | close_tokens_from(db, author) | cancel_waits_by(db, author)


def close_tokens_from(db: Database, author: int) -> Changes:
    """Revoke a person's join tokens, except those of guest rooms, whose computers need them at every boot."""
    tokens = db.execute(
        "UPDATE school_principals SET active = 0 "
        "WHERE active AND number IN (SELECT token FROM school_tokens WHERE author = ? AND uses NOT NULL)",
        (author,),
    )
    return Changes.MACHINES if tokens.rowcount else Changes.NOTHING


def keep_wrapped_keys(db: Database, person: int) -> None:
    """Keep a person's wrapped keys for `list_former_keys`, before they are revoked or replaced."""
    sql = "SELECT wrapped, earlier_keys, person, key FROM school_people WHERE person = ? AND wrapped NOT NULL"
    db.executemany(
        "UPDATE school_person_keys SET wrapped = ?, earlier_keys = ? WHERE person = ? AND key = ?",
        db.execute(sql, (person,)).fetchall(),
    )


def _revoke_keys(db: Database, person: int) -> None:
    keep_wrapped_keys(db, person)
    db.execute("UPDATE school_principals SET public = NULL WHERE number = ?", (person,))
    db.execute(
        "UPDATE school_people SET encryption = NULL, wrapped = NULL, earlier_keys = x'' WHERE person = ?",
        (person,),
    )
    end_grants(db, "person", person)


@rule(
    WrappedKeysSet,
    1,
    N_("{who} tried to set a passphrase."),
    N_("{who} set a new passphrase."),
    N_("{who} tried to set a passphrase."),
)
def _apply_wrapped_keys_set(db: Database, command: WrappedKeysSet, ctx: CommandContext) -> RuleResult:
    sql = "UPDATE school_people SET wrapped = ? WHERE person = ? AND wrapped IS NULL"
    is_ignored = not db.execute(sql, (command.wrapped, ctx.author)).rowcount
    # The keys are only read at sign-in, so no view needs to reload.
    return RuleResult((ctx.author,), Changes.NOTHING, count=int(is_ignored))


@rule(
    PersonAdd,
    2,
    N_("{who} tried to add a person."),
    N_("{who} added {person} with the username {subject}."),
    erase=erase_names,
)
def _apply_person_add(db: Database, command: PersonAdd, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    _protect_administrators(db, ctx, command.role)
    require_unused_signing_key(db, command.invitation)
    person = add_principal(db, PrincipalKind.PERSON, None)
    insert(
        db,
        "school_people",
        person=person,
        name=command.name,
        surname=command.surname,
        sort_name=command.sort_name,
        username=command.username,
        id_hash=command.id_hash,
        email_hash=command.email_hash,
        student_number=command.student_number,
        role=command.role,
        key=0,
        timestamp=ctx.timestamp,
        position=ctx.index,
    )
    invitation = _invite(db, person, command.invitation, ctx)
    return RuleResult(
        (person, invitation), Changes.PEOPLE, person=person, subject=command.username, subject_index=ctx.index
    )


@rule(
    PersonInvite,
    3,
    N_("{who} tried to create an invitation."),
    N_("{who} created a new invitation for {person}."),
)
def _apply_person_invite(db: Database, command: PersonInvite, ctx: CommandContext) -> RuleResult:
    """Revoke the person's keys at once, even if the account is deactivated."""
    _require_inviter(db, command.person, ctx)
    _protect_administrators(db, ctx, role_of(db, command.person))
    if role_of(db, ctx.author) is not Role.ADMINISTRATOR:
        _require_no_exam_elsewhere(db, command.person, ctx)
    if role_of(db, command.person) is Role.ADMINISTRATOR:
        _require_other_administrator(db, command.person)
    require_unused_signing_key(db, command.invitation)
    replaced = _close_invitations(db, command.person, InvitationState.REPLACED, ctx)
    changes = _close_credentials_from(db, command.person, ctx)
    _revoke_keys(db, command.person)
    invitation = _invite(db, command.person, command.invitation, ctx)
    return RuleResult((invitation, replaced), changes, person=command.person)


def _require_inviter(db: Database, person: int, ctx: CommandContext) -> None:
    role = role_of(db, person)
    if role_of(db, ctx.author) is not Role.ADMINISTRATOR:
        teaches = db.execute(
            'SELECT 1 FROM school_enrolments e JOIN school_staff s ON s.course = e.course AND s."group" = 0 '
            "WHERE e.student = ? AND e.active AND s.person = ?",
            (person, ctx.author),
        ).fetchone()
        require(role is Role.STUDENT and teaches is not None, Outcome.NOT_ADMINISTRATOR)


def _require_no_exam_elsewhere(db: Database, student: int, ctx: CommandContext) -> None:
    """Reject the command if the student is taking an exam in a course that the author does not teach.

    Any instructor can enrol any student, and could otherwise sign them out of a colleague's exam. An
    attempt that nobody has submitted or ended stops counting after a day.
    """
    sql = """
        SELECT t.quiz FROM school_attempts t
        JOIN school_assignments a ON a.assignment = t.assignment AND NOT a.archived
        JOIN school_courses c ON c.course = a.course AND NOT c.archived
        WHERE t.student = ? AND t.started > ? AND t.submission IS NULL AND t.ended IS NULL AND NOT EXISTS (
            SELECT 1 FROM school_staff s WHERE s.course = a.course AND s.person = ? AND s."group" = 0)"""
    for (settings,) in db.execute(sql, (student, ctx.timestamp - DAY, ctx.author)).fetchall():
        require(not decode(QuizSettings, settings).exam_mode, Outcome.TAKING_EXAM)


@rule(
    InvitationAccept,
    4,
    N_("{who} tried to use an invitation."),
    N_("{who} was accepted by {person}."),
    signers=(PrincipalKind.INVITATION,),
)
def _apply_invitation_accept(db: Database, command: InvitationAccept, ctx: CommandContext) -> RuleResult:
    (person,) = db.execute(
        "SELECT person FROM school_invitations WHERE invitation = ?", (ctx.author,)
    ).fetchone()
    require(person == command.person, Outcome.INVITATION_NOT_FOR_PERSON)
    _require_active(db, person)
    require_unused_signing_key(db, command.signing)
    require(is_valid_encryption_key(command.encryption), Outcome.INVALID)
    statement = acceptance_statement(
        ctx.cluster_id, person, command.signing, command.encryption, command.wrapped
    )
    require(statement.is_signed_by(command.signing, command.proof), Outcome.BAD_KEY_PROOF)
    _close_invitations(db, person, InvitationState.USED, ctx)
    key = register_person_keys(db, person, command.signing, command.encryption, ctx.timestamp)
    db.execute("UPDATE school_people SET wrapped = ? WHERE person = ?", (command.wrapped, person))
    return RuleResult((person, key), Changes.PEOPLE, person=person)


def register_person_keys(db: Database, person: int, signing: bytes, encryption: bytes, timestamp: int) -> int:
    """Make these public keys a person's current keys and return their generation, starting at 1."""
    key = key_generation_of(db, person) + 1
    end_grants(db, "person", person)
    db.execute("UPDATE school_principals SET public = ? WHERE number = ?", (signing, person))
    db.execute(
        "UPDATE school_people SET key = ?1, first_key = ?1, encryption = ?2 WHERE person = ?3",
        (key, encryption, person),
    )
    insert(
        db,
        "school_person_keys",
        person=person,
        key=key,
        signing=signing,
        encryption=encryption,
        timestamp=timestamp,
    )
    return key


def _require_other_administrator(db: Database, person: int) -> None:
    require(
        select_int(
            db,
            "SELECT count(*) FROM school_people p JOIN school_principals q ON q.number = p.person "
            "WHERE p.role = ? AND q.public NOT NULL AND q.active AND p.person <> ?",
            (Role.ADMINISTRATOR, person),
        ),
        Outcome.LAST_ADMINISTRATOR,
    )


def set_account_active(db: Database, command: PersonSetActive, ctx: CommandContext) -> RuleResult:
    """Apply `PersonSetActive` to the account. The rule in `school.cohorts.deactivation` handles enrolments.

    The person's encryption key is withdrawn while they are inactive. A revoked key does not return.
    """
    require_administrator(db, ctx)
    _protect_administrators(db, ctx, role_of(db, command.person))
    if role_of(db, command.person) is Role.ADMINISTRATOR and not command.active:
        _require_other_administrator(db, command.person)
    db.execute("UPDATE school_principals SET active = ? WHERE number = ?", (command.active, command.person))
    sql = """
        UPDATE school_people SET encryption = (
            SELECT k.encryption FROM school_person_keys k JOIN school_principals q ON q.number = k.person
            WHERE k.person = ?1 AND k.signing = q.public AND q.active)
        WHERE person = ?1"""
    db.execute(sql, (command.person,))
    changes = Changes.PEOPLE
    if command.active:
        db.execute("DELETE FROM school_departures WHERE person = ?", (command.person,))
    else:
        departure = (command.person, ctx.index, ctx.timestamp)
        db.execute("INSERT OR IGNORE INTO school_departures VALUES (?, ?, ?)", departure)
        end_grants(db, "person", command.person)
        _close_invitations(db, command.person, InvitationState.REPLACED, ctx)
        changes = _close_credentials_from(db, command.person, ctx)
    return RuleResult(
        (command.person, command.active), changes, person=command.person, count=int(command.active)
    )


@rule(
    PersonSetRole,
    6,
    N_("{who} tried to change a person's role."),
    "",
    N_("{who} made {person} an administrator."),
    N_("{who} made {person} an instructor."),
    N_("{who} made {person} a student."),
)
def _apply_person_set_role(db: Database, command: PersonSetRole, ctx: CommandContext) -> RuleResult:
    """Change a role. A person moving between student and staff must leave their courses first.

    Open invitations from instructors are revoked, because whoever holds one would gain the new role.
    A student who joins the staff loses their keys, because an instructor may know their passphrase or may
    have redeemed their invitation. The credentials that a demoted person issued are closed.
    """
    require_administrator(db, ctx)
    role = Role(command.role)
    old_role = role_of(db, command.person)
    _protect_administrators(db, ctx, role, old_role)
    if old_role is Role.ADMINISTRATOR and role is not old_role:
        _require_other_administrator(db, command.person)
    if role is Role.STUDENT:
        require_no_row(
            db,
            Outcome.ON_STAFF,
            "SELECT 1 FROM school_staff WHERE person = ?",
            (command.person,),
        )
    else:
        require_no_row(
            db,
            Outcome.STILL_ENROLLED,
            "SELECT 1 FROM school_enrolments e JOIN school_courses c ON c.course = e.course "
            "WHERE e.student = ? AND e.active AND NOT c.archived",
            (command.person,),
        )
    db.execute("UPDATE school_people SET role = ? WHERE person = ?", (role, command.person))
    if role is not Role.STUDENT:
        end_grants(db, "person", command.person)
    inviters = db.execute(
        "SELECT DISTINCT author FROM school_invitations WHERE person = ? AND state = ?",
        (command.person, InvitationState.OPEN),
    ).fetchall()
    from_staff = any(role_of(db, author) is not Role.ADMINISTRATOR for (author,) in inviters)
    closed = _close_invitations(db, command.person, InvitationState.REPLACED, ctx) if from_staff else ()
    changes = Changes.PEOPLE
    if role is not old_role:
        if old_role is Role.STUDENT:
            _close_invitations(db, command.person, InvitationState.REPLACED, ctx)
            _revoke_keys(db, command.person)
        elif role is not Role.ADMINISTRATOR:
            changes = _close_credentials_from(db, command.person, ctx)
    return RuleResult((command.person, int(role), closed), changes, person=command.person, count=int(role))


@rule(
    PersonRename,
    7,
    N_("{who} tried to change a person's name or username."),
    N_("{who} changed the name or username of “{subject}” (now “{person}”)."),
    N_("{who} created the school."),
    erase=erase_names,
)
def _apply_person_rename(db: Database, command: PersonRename, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    if command.person != ctx.author:
        _protect_administrators(db, ctx, role_of(db, command.person))
    require_not_returned(db, command.person, command.departure)
    row = require_row(
        db,
        Outcome.UNKNOWN_PERSON,
        "SELECT name, position FROM school_people WHERE person = ?",
        (command.person,),
    )
    db.execute(
        "UPDATE school_people SET name = ?, username = ?, id_hash = ?, email_hash = ?, position = ? "
        "WHERE person = ?",
        (command.name, command.username, command.id_hash, command.email_hash, ctx.index, command.person),
    )
    db.execute(
        "UPDATE school_people SET surname = ?, sort_name = ?, student_number = ? WHERE person = ?",
        (command.surname, command.sort_name, command.student_number, command.person),
    )
    name, subject_index = row
    return RuleResult(
        (command.person,),
        Changes.PEOPLE,
        person=command.person,
        count=int(subject_index == 1),  # entry 1 is the genesis record, which has no names
        subject=name,
        subject_index=subject_index,
    )


class PersonRow(Row):
    """A user account.

    Attributes:
        key: The generation of the person's keys, or 0 before their first sign-in.
        invitation: The ID of their open invitation, if any.
    """

    person: int
    name: str
    username: str
    role: Role
    active: bool
    key: int
    invitation: int | None

    @property
    def has_signed_in(self) -> bool:
        """Whether the person has ever signed in, and so has keys."""
        return self.key > 0


class AccountRow(PersonRow):
    """A person with the titles of the ``courses`` that they teach or take.

    ``shares_username`` flags a duplicate username, which two administrators can create concurrently.
    ``is_revoked`` is as in `PersonKeysRow`. The courses of finished school years are not listed, and
    ``has_past_courses`` says whether there are any. ``was_reset_by_repair`` says that their open invitation
    has no code.
    """

    courses: Annotated[tuple[str, ...], length_range(0, MAX_ARRAY_ITEMS)]
    shares_username: bool
    id_hash: bytes
    email_hash: bytes
    surname: str = ""
    is_revoked: bool = False
    student_number: str = ""
    has_past_courses: bool = False
    was_reset_by_repair: bool = False


class PersonKeysRow(PersonRow):
    """A person with their public keys and passphrase-wrapped private keys.

    The keys are None before the first sign-in, and from a reset until its invitation is used.

    Attributes:
        encryption: Also None while the account is deactivated.
        earlier_keys: The output of `PersonKeys.wrap_earlier`, or empty unless the passphrase was changed.
    """

    signing: bytes | None
    encryption: bytes | None
    wrapped: bytes | None
    earlier_keys: bytes = b""

    @property
    def is_revoked(self) -> bool:
        """Whether the person's keys were revoked and have not been replaced yet."""
        return self.has_signed_in and self.signing is None


class InvitationRow(Row):
    """An invitation. ``state`` is an `InvitationState`."""

    invitation: int
    person: int
    state: int


class SigningKeyRow(Row):
    """An Ed25519 public key."""

    public: bytes


_PEOPLE = """
SELECT p.person, p.name, p.username, p.role, q.active, p.key, p.key > 0 AND q.public IS NULL AS is_revoked,
    (SELECT max(i.invitation) FROM school_invitations i
        WHERE i.person = p.person AND i.state = 0) AS invitation{more}
FROM school_people p JOIN school_principals q ON q.number = p.person
"""


@query
def list_people(db: Database) -> list[PersonRow]:
    """Return everyone in the school, sorted by name."""
    return fetch_rows(PersonRow, db.execute(_PEOPLE.format(more="") + f"ORDER BY {NAME_ORDER_SQL}"))


@query
def list_accounts(db: Database) -> list[AccountRow]:
    """Return everyone in the school with their course titles, sorted by name."""
    titles: dict[int, list[str]] = {}
    with_past_courses = set()
    for person, title, is_finished in db.execute(
        f"""
        SELECT m.person, r.title, {course_finished_sql("m.course")}
        FROM (
            SELECT DISTINCT course, person FROM school_staff
            UNION ALL
            SELECT course, student FROM school_enrolments WHERE active
        ) m
        JOIN school_courses c ON c.course = m.course AND c.course NOT IN school_class_pages
        JOIN school_revisions r ON r.revision = c.revision
        ORDER BY r.title, m.course
        """
    ):
        if is_finished:
            with_past_courses.add(person)
        else:
            titles.setdefault(person, []).append(title)
    sql = """SELECT person FROM school_invitations JOIN school_principals ON number = invitation
        WHERE state = ?1 AND substr(public, 1, length(?2)) = ?2"""
    reset_by_repair = {
        person for (person,) in db.execute(sql, (InvitationState.OPEN, UNUSABLE_INVITATION_PREFIX))
    }
    shares = ", EXISTS (SELECT 1 FROM school_people o WHERE o.username = p.username AND o.person <> p.person)"
    cursor = db.execute(
        _PEOPLE.format(
            more=f"{shares} AS shares_username, p.id_hash, p.email_hash, p.surname, p.student_number"
        )
        + f"ORDER BY {NAME_ORDER_SQL}"
    )
    return fetch_rows(
        AccountRow,
        cursor,
        lambda row: {
            "courses": tuple(titles.get(row["person"], ())),
            "has_past_courses": row["person"] in with_past_courses,
            "was_reset_by_repair": row["person"] in reset_by_repair,
        },
    )


@query
def get_person(db: Database, number: int) -> list[PersonRow]:
    """Return a person by ID, or no rows."""
    return fetch_rows(PersonRow, db.execute(_PEOPLE.format(more="") + "WHERE p.person = ?", (number,)))


_KEYS = _PEOPLE.format(more=", q.public AS signing, p.encryption, p.wrapped, p.earlier_keys")


@query
def list_keys_by_username(db: Database, username: str) -> list[PersonKeysRow]:
    """Return the keys of every account with this username, for sign-in. There may be several."""
    return fetch_rows(
        PersonKeysRow, db.execute(_KEYS + "WHERE p.username = ? ORDER BY p.person", (username,))
    )


@query(remote=Remote("number", rows=Scope.NONE, blank={"wrapped": None, "invitation": None}))
def get_person_keys(db: Database, number: int) -> list[PersonKeysRow]:
    """Return a person's public and wrapped keys by ID, or no rows."""
    return fetch_rows(PersonKeysRow, db.execute(_KEYS + "WHERE p.person = ?", (number,)))


@query
def list_former_keys(db: Database, person: int) -> list[PersonKeysRow]:
    """Return the last ten keys that a person had before their latest reset, newest first.

    Keys that a change replaced are included, because a thief may have made that change.
    """
    sql = _PEOPLE.format(more=", k.key, k.signing, k.encryption, k.wrapped, k.earlier_keys")
    sql += """JOIN school_person_keys k ON k.person = p.person
        WHERE p.person = ? AND k.wrapped NOT NULL AND k.key < p.first_key ORDER BY k.key DESC LIMIT 10"""
    return fetch_rows(PersonKeysRow, db.execute(sql, (person,)))


def list_wrapped_keys(db: Database, person: int) -> list[PersonKeysRow]:
    """Return a person's last ten keys, including the current one, newest first."""
    sql = _PEOPLE.format(more=", k.key, k.signing, k.encryption, k.wrapped, k.earlier_keys")
    sql += """JOIN school_person_keys k ON k.person = p.person
        WHERE p.person = ? AND k.wrapped NOT NULL ORDER BY k.key DESC LIMIT 9"""
    current = [row for row in get_person_keys(db, person) if row.wrapped is not None]
    return current + fetch_rows(PersonKeysRow, db.execute(sql, (person,)))


@query
def get_invitation(db: Database, public: bytes) -> list[InvitationRow]:
    """Return the invitation whose code derives this public key, or no rows."""
    cursor = db.execute(
        """
        SELECT i.* FROM school_invitations i JOIN school_principals q ON q.number = i.invitation
        WHERE q.public = ? AND q.kind = 3
        """,
        (public,),
    )
    return fetch_rows(InvitationRow, cursor)


class OpenInvitationRow(Row):
    """An unused invitation for ``person``, which ``author`` created."""

    person: int
    author: int


@query
def list_open_invitations(db: Database) -> list[OpenInvitationRow]:
    """Return all invitations that can still be used, oldest first."""
    sql = "SELECT person, author FROM school_invitations WHERE state = ? ORDER BY invitation"
    return fetch_rows(OpenInvitationRow, db.execute(sql, (InvitationState.OPEN,)))


def active_signing_key(db: Database, number: int, role: Role | None = None) -> bytes | None:
    """Return a person's public signing key, or None if they are unknown, reset, inactive or lack `role`."""
    row = db.execute(
        "SELECT public FROM school_principals JOIN school_people ON person = number"
        " WHERE number = ?1 AND active AND coalesce(?2, role) = role",
        (number, role),
    ).fetchone()
    return row[0] if row else None


@query(remote=Remote("principal", rows=Scope.NONE))
def list_signing_keys(db: Database, principal: int) -> list[SigningKeyRow]:
    """Return every public signing key that a principal has had, for verifying old receipts."""
    return fetch_rows(
        SigningKeyRow,
        db.execute(
            "SELECT public FROM school_principals WHERE number = :principal AND public IS NOT NULL "
            "UNION SELECT signing FROM school_person_keys WHERE person = :principal",
            {"principal": principal},
        ),
    )


class PersonSigningKeyRow(Row):
    """A public signing key that a person has or had.

    Attributes:
        is_locked_out: The person has no working key, because of a reset or deactivation.
    """

    person: int
    signing: bytes
    is_locked_out: bool = False


@query(remote=Remote("people", rows=Scope.NONE))
def list_signing_keys_of(db: Database, people: Numbers) -> list[PersonSigningKeyRow]:
    """Return the current and former public signing keys of several people, oldest first."""
    sql = """
        SELECT k.person, k.signing, p.encryption IS NULL AS is_locked_out
        FROM school_person_keys k JOIN school_people p ON p.person = k.person
        WHERE k.person = ? ORDER BY k.key"""
    return [row for person in people for row in fetch_rows(PersonSigningKeyRow, db.execute(sql, (person,)))]

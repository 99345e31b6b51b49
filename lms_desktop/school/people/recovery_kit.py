"""The school's recovery kits: replacing one, suspending it, and appointing an administrator with it.

The first kit comes from the genesis record. The current kit can be the author of a command only while it is
registered: set-up registers it, and an administrator can suspend it. Each command here names the `KitState`
that it was made for and advances that state, so it cannot be replayed, even after a backup is restored.

A thief may have either the kit or an administrator's key. Either one alone therefore displaces the other only
after a waiting period.

See docs/design/keys.md#the-recovery-kit.
"""

from enum import IntEnum

from lms_desktop.i18n import N_
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import (
    PersonName,
    PersonSetActive,
    Role,
    SortName,
    WrappedKeysBytes,
    erase_names,
    is_established,
    register_person_keys,
    require_administrator,
    require_established,
    role_of,
    set_account_active,
)
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import (
    CommandContext,
    Principal,
    PrincipalKind,
    RuleResult,
    add_principal,
    get_principal,
    insert,
    next_principal_id,
    register_tables,
    require,
    require_no_row,
    require_unused_signing_key,
    rule,
    select_int,
)
from lms_desktop.school.schema import Command, Database, Number, PublicKey, Signature, Username
from lms_desktop.school.waits import (
    WAIT_CHANGES,
    WaitKind,
    WaitRow,
    cancel_wait,
    list_waits,
    register_wait_kind,
    start_wait,
)
from lms_desktop.trust.genesis import FIRST_ADMINISTRATOR, Genesis
from lms_desktop.trust.keyring import kit_id
from lms_desktop.trust.primitives import is_valid_encryption_key
from lms_desktop.trust.statements import kit_registration_statement, kit_replacement_statement
from lms_desktop.wire import Count, Record

MAX_EVENTS_PER_KIND = 10
FIRST_KIT = 1
"""The generation of the kit in the genesis record. That of a later kit is its principal ID."""


class KitStatus(IntEnum):
    """Exactly one kit is current, and at most one is pending."""

    PENDING = 0
    CURRENT = 1
    REPLACED = 2
    CANCELLED = 3


class KitState(Record):
    """A point in the history of the recovery kit.

    Attributes:
        first_id: The `EpochRow.first_id` of the current epoch, which identifies it even if one backup is
            restored twice.
        counter: The number of registrations, suspensions, replacements and appointments so far.
    """

    first_id: Number
    counter: Count


INITIAL_KIT_STATE = KitState(first_id=1, counter=0)


class KitRegister(Command):
    """Let the recovery kit appoint administrators and restore backups (established administrators).

    Attributes:
        proof: The kit's signature of `kit_registration_statement`. It shows that the administrator has the
            kit, so that a lost kit cannot be registered again.
    """

    state: KitState
    proof: Signature


class KitSuspend(Command):
    """End the kit's registration, and deactivate all provisional administrators (established administrators).

    The kit can still decrypt.
    """

    state: KitState


class KitConfirm(Command):
    """Agree that the current kit may open one's new courses (staff). Apps never send it without asking."""

    generation: Number


class KitReplace(Command):
    """Add a recovery kit, and cancel any pending one (administrators).

    Attributes:
        proof: The new kit's signature of `kit_replacement_statement`.
        old_proof: The current kit's signature of the same. Without it, or if the author is provisional, the
            new kit is pending for a waiting period.
    """

    state: KitState
    encryption: PublicKey
    signing: PublicKey
    proof: Signature
    old_proof: Signature | None


class AdministratorAppoint(Command):
    """Create an administrator's account with its keys. Signed by the recovery kit.

    Attributes:
        person: The next principal ID, to which ``wrapped`` is bound.
    """

    state: KitState
    person: Number
    name: PersonName
    username: Username
    sort_name: SortName
    signing: PublicKey
    encryption: PublicKey
    wrapped: WrappedKeysBytes


class KitRow(Row):
    """The registration of the recovery kit.

    Attributes:
        principal: The ID under which the kit signs, or None if it is unregistered or suspended.
        next_principal: The ID that an appointed administrator would get.
    """

    state: KitState
    principal: int | None
    next_principal: int


class PrintedKitRow(Row):
    """A recovery kit's public keys, and who printed it when."""

    generation: int
    encryption: bytes
    signing: bytes
    status: KitStatus
    author_name: str
    timestamp: int

    @property
    def printed_id(self) -> str:
        """The ID on the kit's sheet."""
        return kit_id(self.encryption)


class KitExtensionRow(Row):
    """When a new kit last gained access to something, in Unix ms, or 0 if the school has had only one."""

    timestamp: int


class KitEventRow(Row):
    """An accepted command of this module. ``name`` is that of its author, or of the appointed person."""

    counter: int
    kind: int
    name: str
    timestamp: int


register_tables("""
CREATE TABLE IF NOT EXISTS school_kits (
    generation INTEGER PRIMARY KEY,
    encryption BLOB NOT NULL UNIQUE,
    signing BLOB NOT NULL,
    status INTEGER NOT NULL,
    author INTEGER NOT NULL,
    timestamp INTEGER NOT NULL,
    extended_at INTEGER NOT NULL DEFAULT 0, -- see `get_kit_extension`
    no_probation_until INTEGER NOT NULL DEFAULT 0
);
CREATE INDEX IF NOT EXISTS school_kits_status ON school_kits (status);
CREATE TABLE IF NOT EXISTS school_kit_confirmations (
    person INTEGER PRIMARY KEY,
    kit INTEGER NOT NULL -- the newest kit that the person has confirmed
);
CREATE TABLE IF NOT EXISTS school_kit_events (
    counter INTEGER PRIMARY KEY,
    kind INTEGER NOT NULL,
    person INTEGER NOT NULL,
    timestamp INTEGER NOT NULL
);
""")


def add_first_kit(db: Database, genesis: Genesis, timestamp: int) -> None:
    """Store the kit of a new school. It is not registered yet."""
    insert(
        db,
        "school_kits",
        generation=FIRST_KIT,
        encryption=genesis.recovery_public,
        signing=genesis.recovery_signing_public,
        status=KitStatus.CURRENT,
        author=FIRST_ADMINISTRATOR,
        timestamp=timestamp,
    )


def _select_kits(db: Database, condition: str, *values: int) -> list[PrintedKitRow]:
    sql = f"""SELECT k.*, p.name AS author_name FROM school_kits k
        CROSS JOIN school_people p ON p.person = k.author WHERE {condition} ORDER BY k.generation"""
    return fetch_rows(PrintedKitRow, db.execute(sql, values))


@query
def list_kits(db: Database) -> list[PrintedKitRow]:
    """Return every kit that the school has had, oldest first."""
    return _select_kits(db, "TRUE")


def current_kit(db: Database) -> PrintedKitRow:
    """Return the kit that is in effect, even if it is suspended."""
    return _select_kits(db, "k.status = ?", KitStatus.CURRENT)[0]


def backup_kits(db: Database) -> tuple[bytes, ...]:
    """Return the public keys for which backups are encrypted: the current kit's, then any pending kit's."""
    kits = _select_kits(db, "k.status IN (?, ?)", KitStatus.CURRENT, KitStatus.PENDING)
    return tuple(kit.encryption for kit in kits)


def record_kit_extension(db: Database, generation: int, ctx: CommandContext) -> None:
    """Note that a kit was printed, took effect or was given a course's keys."""
    db.execute("UPDATE school_kits SET extended_at = ? WHERE generation = ?", (ctx.timestamp, generation))


@query
def get_kit_extension(db: Database) -> list[KitExtensionRow]:
    """Return one row with the time before which the newest kit does not fully restore a backup."""
    sql = "SELECT max(extended_at) AS timestamp FROM school_kits WHERE status IN (?, ?)"
    return fetch_rows(KitExtensionRow, db.execute(sql, (KitStatus.CURRENT, KitStatus.PENDING)))


_HAS_TAKEN_EFFECT = f"k.status IN ({KitStatus.CURRENT:d}, {KitStatus.REPLACED:d})"


def has_taken_effect(db: Database, generation: int) -> bool:
    """Return whether a kit is or was the current one."""
    return bool(_select_kits(db, f"k.generation = ? AND {_HAS_TAKEN_EFFECT}", generation))


@query
def get_trusted_kit(db: Database, person: int) -> list[PrintedKitRow]:
    """Return the kit for a person's new courses: the newest that they printed or confirmed, or the first.

    There is no row if that kit was replaced before their account was made, because it may have been stolen.
    """
    is_trusted = f"""k.generation = {FIRST_KIT} OR k.author = ?1
        OR k.generation IN (SELECT kit FROM school_kit_confirmations WHERE person = ?1)"""
    kit = _select_kits(db, f"{_HAS_TAKEN_EFFECT} AND ({is_trusted})", person)[-1]
    # Kits and people take their IDs from one sequence.
    is_between = f"{_HAS_TAKEN_EFFECT} AND k.generation > ? AND k.generation < ?"
    return [] if _select_kits(db, is_between, kit.generation, person) else [kit]


def trusts_kit(db: Database, person: int, generation: int) -> bool:
    """Return whether a person's new courses may use a kit without asking them."""
    return generation in (FIRST_KIT, *(kit.generation for kit in get_trusted_kit(db, person)))


@query
def get_course_kit(db: Database, course: int) -> list[PrintedKitRow]:
    """Return the kit for which a course's newest key is wrapped, or no rows if the course is unknown."""
    newest = "SELECT parent_generation FROM school_key_generations WHERE owner = ? ORDER BY generation DESC"
    return _select_kits(db, f"k.generation = ({newest} LIMIT 1)", course)


def set_separate_copy(db: Database, ctx: CommandContext, *, is_separate: bool) -> None:
    """Record whether a new epoch has none of the school's earlier computers.

    If the kit started such a copy, it takes nothing from anyone, and may have to expel a thief. The first
    administrator whom it appoints within a day is therefore established at once.
    """
    is_exempt = is_separate and ctx.author == registered_kit(db)
    db.execute("UPDATE school_kits SET no_probation_until = ?", (ctx.timestamp + DAY if is_exempt else 0,))


def registered_kit(db: Database) -> int | None:
    """Return the principal ID of the current kit, or None if it is unregistered or suspended."""
    kit = _find_kit(db)
    return kit.number if kit is not None and kit.active else None


def _find_kit(db: Database) -> Principal | None:
    sql = "SELECT number FROM school_principals WHERE public = ? AND kind = ?"
    row = db.execute(sql, (current_kit(db).signing, PrincipalKind.KIT)).fetchone()
    return None if row is None else get_principal(db, row[0])


@query
def get_kit(db: Database) -> list[KitRow]:
    """Return one row with the registration of the recovery kit."""
    first_id = select_int(db, "SELECT max(first_id) FROM school_epochs")
    counter = select_int(db, "SELECT coalesce(max(counter), 0) FROM school_kit_events")
    return [KitRow(KitState(first_id, counter), registered_kit(db), next_principal_id(db))]


@query
def list_kit_events(db: Database, since: int) -> list[KitEventRow]:
    """Return the events after `since` (Unix time in ms), newest first, without the registration at set-up.

    Each kind has its own limit, so that repeated registrations cannot hide an appointment.
    """
    sql = """
        SELECT e.*, p.name FROM (
            SELECT *, row_number() OVER (PARTITION BY kind ORDER BY counter DESC) AS age
            FROM school_kit_events
            WHERE timestamp > ? AND counter > 1
        ) e JOIN school_people p ON p.person = e.person
        WHERE e.age <= ? ORDER BY e.counter DESC"""
    return fetch_rows(KitEventRow, db.execute(sql, (since, MAX_EVENTS_PER_KIND)))


def _require_state(db: Database, state: KitState) -> KitRow:
    (row,) = get_kit(db)
    require(state == row.state, Outcome.KIT_STATE_CHANGED)
    return row


def _set_registered(db: Database, principal: int | None, *, is_registered: bool) -> None:
    db.execute("UPDATE school_principals SET active = ? WHERE number = ?", (is_registered, principal))


def _running(db: Database, kind: WaitKind) -> list[WaitRow]:
    return [wait for wait in list_waits(db) if wait.kind is kind]


def _add_event(db: Database, command: Command, person: int, ctx: CommandContext) -> None:
    insert(db, "school_kit_events", kind=command.KIND, person=person, timestamp=ctx.timestamp)


@rule(
    KitRegister,
    720,
    N_("{who} tried to register the recovery kit."),
    N_("{who} registered the recovery kit."),
)
def _apply_kit_register(db: Database, command: KitRegister, ctx: CommandContext) -> RuleResult:
    require_established(db, ctx)
    _require_state(db, command.state)
    statement = kit_registration_statement(ctx.cluster_id, command.state, ctx.author)
    public = current_kit(db).signing
    require(statement.is_signed_by(public, command.proof), Outcome.BAD_KEY_PROOF)
    known = _find_kit(db)
    if known is None:
        require_unused_signing_key(db, public)
        kit = add_principal(db, PrincipalKind.KIT, public)
    else:
        kit = known.number
        _set_registered(db, kit, is_registered=True)
    _add_event(db, command, ctx.author, ctx)
    return RuleResult((kit,), Changes.PEOPLE)


@rule(
    KitConfirm,
    930,
    N_("{who} tried to confirm the recovery kit."),
    N_("{who} confirmed the recovery kit."),
)
def _apply_kit_confirm(db: Database, command: KitConfirm, ctx: CommandContext) -> RuleResult:
    require(role_of(db, ctx.author) is not Role.STUDENT, Outcome.NOT_STAFF)
    require(command.generation == current_kit(db).generation, Outcome.KIT_STATE_CHANGED)
    db.execute(
        "INSERT OR REPLACE INTO school_kit_confirmations VALUES (?, ?)", (ctx.author, command.generation)
    )
    return RuleResult((command.generation,), Changes.COURSES | Changes.PEOPLE)


@rule(
    KitSuspend,
    721,
    N_("{who} tried to suspend the recovery kit."),
    N_("{who} suspended the recovery kit."),
)
def _apply_kit_suspend(db: Database, command: KitSuspend, ctx: CommandContext) -> RuleResult:
    require_established(db, ctx)
    (kit,) = get_kit(db)
    # Only a registration outdates a suspension. A thief could otherwise fend it off with appointments.
    require(command.state.first_id == kit.state.first_id, Outcome.KIT_STATE_CHANGED)
    sql = "SELECT 1 FROM school_kit_events WHERE counter > ? AND kind = ?"
    require_no_row(db, Outcome.KIT_STATE_CHANGED, sql, (command.state.counter, KitRegister.KIND))
    require(kit.principal is not None, Outcome.KIT_NOT_REGISTERED)
    _set_registered(db, kit.principal, is_registered=False)
    for wait in _running(db, WaitKind.PROBATION):
        set_account_active(db, PersonSetActive(wait.subject, False), ctx)
        cancel_wait(db, wait.wait)
    _add_event(db, command, ctx.author, ctx)
    return RuleResult((kit.principal,), WAIT_CHANGES)


@rule(
    KitReplace,
    725,
    N_("{who} tried to replace the recovery kit."),
    N_("{who} printed a new recovery kit, which takes effect after a waiting period."),
    N_("{who} replaced the recovery kit, using the old one."),
)
def _apply_kit_replace(db: Database, command: KitReplace, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    _require_state(db, command.state)
    statement = kit_replacement_statement(
        ctx.cluster_id, command.state, ctx.author, command.encryption, command.signing
    )
    require(statement.is_signed_by(command.signing, command.proof), Outcome.BAD_KEY_PROOF)
    if command.old_proof is not None:
        require(statement.is_signed_by(current_kit(db).signing, command.old_proof), Outcome.BAD_KEY_PROOF)
    require(is_valid_encryption_key(command.encryption), Outcome.INVALID)
    require_unused_signing_key(db, command.signing)
    sql = "SELECT 1 FROM school_kits WHERE encryption = ?"
    require_no_row(db, Outcome.KEY_TAKEN, sql, (command.encryption,))
    for wait in _running(db, WaitKind.KIT):  # There is at most one.
        require(_may_cancel(db, wait, ctx.author), Outcome.PROVISIONAL_ADMINISTRATOR)
        cancel_wait(db, wait.wait)
    generation = add_principal(db, PrincipalKind.KIT, command.signing)
    insert(
        db,
        "school_kits",
        generation=generation,
        encryption=command.encryption,
        signing=command.signing,
        status=KitStatus.PENDING,
        author=ctx.author,
        timestamp=ctx.timestamp,
    )
    is_immediate = command.old_proof is not None and is_established(db, ctx.author)
    if is_immediate:
        _take_effect(db, generation, ctx)
    else:
        record_kit_extension(db, generation, ctx)
        _set_registered(db, generation, is_registered=False)
        start_wait(db, WaitKind.KIT, generation, ctx)
    _add_event(db, command, ctx.author, ctx)
    return RuleResult((generation, is_immediate), WAIT_CHANGES, count=int(is_immediate))


def _set_status(db: Database, generation: int, status: KitStatus) -> None:
    db.execute("UPDATE school_kits SET status = ? WHERE generation = ?", (status, generation))


def _take_effect(db: Database, generation: int, ctx: CommandContext) -> None:
    _set_registered(db, registered_kit(db), is_registered=False)
    _set_status(db, current_kit(db).generation, KitStatus.REPLACED)
    _set_status(db, generation, KitStatus.CURRENT)
    _set_registered(db, generation, is_registered=True)
    record_kit_extension(db, generation, ctx)


def _may_cancel(db: Database, wait: WaitRow, person: int) -> bool:
    return person == wait.author or is_established(db, person)


register_wait_kind(
    WaitKind.KIT,
    on_end=lambda db, wait, ctx: _take_effect(db, wait.subject, ctx),
    on_cancel=lambda db, wait: _set_status(db, wait.subject, KitStatus.CANCELLED),
    may_cancel=_may_cancel,
)


@rule(
    AdministratorAppoint,
    722,
    N_("{who} tried to appoint an administrator."),
    N_("{who} appointed {person} as an administrator."),
    signers=(PrincipalKind.KIT,),
    erase=erase_names,
)
def _apply_administrator_appoint(
    db: Database, command: AdministratorAppoint, ctx: CommandContext
) -> RuleResult:
    kit = _require_state(db, command.state)
    require(command.person == kit.next_principal, Outcome.KIT_STATE_CHANGED)
    require_unused_signing_key(db, command.signing)
    require(is_valid_encryption_key(command.encryption), Outcome.INVALID)
    person = add_principal(db, PrincipalKind.PERSON, None)
    insert(
        db,
        "school_people",
        person=person,
        name=command.name,
        sort_name=command.sort_name,
        username=command.username,
        role=Role.ADMINISTRATOR,
        key=0,
        wrapped=command.wrapped,
        timestamp=ctx.timestamp,
        position=ctx.index,
    )
    register_person_keys(db, person, command.signing, command.encryption, ctx.timestamp)
    _add_event(db, command, person, ctx)
    if ctx.timestamp >= select_int(db, "SELECT max(no_probation_until) FROM school_kits"):
        start_wait(db, WaitKind.PROBATION, person, ctx)
    db.execute("UPDATE school_kits SET no_probation_until = 0")
    return RuleResult((person,), WAIT_CHANGES, person=person)

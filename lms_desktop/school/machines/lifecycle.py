"""School-wide state: genesis, disaster recovery, settings, clock corrections and rules upgrades."""

from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.i18n import N_
from lms_desktop.locales import LocaleTag
from lms_desktop.school import limits, rules
from lms_desktop.school.machines.machines import (
    MachineRegistration,
    RulesVersion,
    add_machine,
    common_rules_version,
    machine_public_keys,
    require_unused_curve_key,
    retire_machine,
)
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.erasures import schedule_erasure, set_erasure_mark
from lms_desktop.school.people.people import (
    Role,
    register_person_keys,
    require_administrator,
    require_established,
)
from lms_desktop.school.people.recovery_kit import add_first_kit, set_separate_copy
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.rules import (
    CommandContext,
    PrincipalKind,
    RuleResult,
    active_rules_version,
    add_principal,
    create_tables,
    get_principal,
    insert,
    next_principal_id,
    register_tables,
    require,
    require_unused_signing_key,
    rule,
    select_int,
)
from lms_desktop.school.schema import (
    ERASED_TEXT,
    ERASED_USERNAME,
    Command,
    CommandError,
    Database,
    Host,
    Name,
    Number,
    Signature,
    Trait,
    Zone,
    length_range,
    multiline,
    validate_field,
)
from lms_desktop.school.waits import restart_waits
from lms_desktop.trust.envelope import Envelope, decode_payload
from lms_desktop.trust.genesis import Genesis
from lms_desktop.trust.primitives import is_valid_encryption_key
from lms_desktop.trust.statements import (
    recovery_statement,
)
from lms_desktop.wire import InvalidDataError, WireError, decode

_MIN_ID_GAP: Final = 1 << 32
_ID_GAP_RANGE: Final = 1 << 40

MAX_SKIPPED_EPOCHS: Final = 100
MAX_REPEATED_ENTRIES: Final = 8000
MAX_REPEATED_PEOPLE: Final = 1000
"""A recovery that repeats this many erasures still fits in an envelope."""
DEFAULT_IDLE_MINUTES: Final = 10
MAX_IDLE_MINUTES: Final = 30
IdleMinutes = Annotated[int, Meta(ge=1, le=MAX_IDLE_MINUTES)]


class Void(Command):
    """A no-op that consumes the sequence number of a command that its author discarded."""

    TRAITS = Trait.BOOKKEEPING | Trait.RESENT


class RulesUpgrade(Command):
    """Advance the rules version by one. Nodes that lack the new version stop and ask to be updated.

    A machine may sign this once all machines support the version. An administrator may do so at any time.
    """

    TRAITS = Trait.BOOKKEEPING

    version: RulesVersion


class SchoolRecovery(Command):
    """Start a new epoch from a backup or from a surviving machine (administrators).

    Attributes:
        epoch: It may skip the numbers that conflicting histories have used.
        machine: The epoch's only initial voter: an existing machine, or the next principal ID for a new one.
        proof: That machine's signature of `recovery_statement`.
        retained_machines: Other machines that remain members. All the rest are retired.
        goes_back: Later records are undone on purpose, so no machine follows without a local confirmation.
    """

    TRAITS = Trait.BOOKKEEPING

    epoch: Annotated[int, Meta(ge=2, le=1_000_000)]
    machine: Number
    info: MachineRegistration
    proof: Signature
    retained_machines: Annotated[tuple[Number, ...], length_range(0, limits.MAX_RETAINED_MACHINES)] = ()
    goes_back: bool = False
    erased_entries: Annotated[tuple[Number, ...], length_range(0, MAX_REPEATED_ENTRIES)] = ()
    """Log indexes whose purge was lost. The leader erases them again.

    Only the repairing node checks this list, so the kit's holder can erase any entry with a modified node.
    """
    erased_people: Annotated[tuple[Number, ...], length_range(0, MAX_REPEATED_PEOPLE)] = ()
    """The people whom those purges erased. What was written about them earlier is refused."""


class KitRecovery(SchoolRecovery):
    """Start a new epoch without an administrator. Signed by the registered recovery kit."""


class SchoolEdit(Command):
    """Change the school's settings (administrators).

    Attributes:
        zone: Changing it moves no due dates, because each assignment has its own time zone.
        student_pins: Students may unlock their session with a PIN.
        safety_message: Shown to a student who tells the tutor about harm or danger. If empty,
            `DEFAULT_SAFETY_MESSAGE` is used.
        locale: The language and region of courses that have none of their own.
        student_idle_minutes: A student's app locks after this long without activity.
        staff_idle_minutes: The same for instructors and administrators.
        keep_invitation_codes: A student's invitation code becomes their passphrase when they use it.
    """

    TRAITS = Trait.RESTORABLE

    name: Name
    zone: Zone
    student_pins: bool = False
    safety_message: Annotated[str, multiline(limits.MAX_SAFETY_MESSAGE_LENGTH)] = ""
    sort_by_surname: bool = True
    locale: LocaleTag = ""
    student_idle_minutes: IdleMinutes = DEFAULT_IDLE_MINUTES
    staff_idle_minutes: IdleMinutes = DEFAULT_IDLE_MINUTES
    keep_invitation_codes: bool = False


DEFAULT_SAFETY_MESSAGE: Final = N_(
    "It is always okay to ask for help.\n\nIf you are in danger right now, call the emergency number: 112 "
    "in Europe and many other countries, or 911 in North America.\n\nTalk to an adult you trust, such as a "
    "teacher or the school nurse."
)
"""Shown to a student at risk if the school has not set its own message."""


class RecoveryEntryError(InvalidDataError):
    """A log entry that should start an epoch does not contain a valid `SchoolRecovery`."""


def starts_epoch(kind: int) -> bool:
    """Return whether commands of this kind start an epoch."""
    return kind in (SchoolRecovery.KIND, KitRecovery.KIND)


def parse_recovery_entry(payload: bytes) -> SchoolRecovery:
    """Decode the command in the log entry that starts an epoch. The ledger verifies its signature.

    Like the genesis entry, it gives Raft an initial configuration with one voter. It follows the last entry
    of the previous epoch, in a later term. Leaders never propose it and voters never append it, so only nodes
    fetching the log encounter it.

    Raises:
        RecoveryEntryError: The payload is malformed or holds another command.
    """
    try:
        envelope = Envelope.parse(decode_payload(payload)[0])
        if not starts_epoch(envelope.kind):
            raise RecoveryEntryError("The command is of another kind.")
        return decode(SchoolRecovery, envelope.body)
    except InvalidDataError as error:
        raise RecoveryEntryError(f"Invalid recovery entry: {error}") from error


register_tables("""
CREATE TABLE IF NOT EXISTS school_settings (
    id INTEGER PRIMARY KEY CHECK (id = 1),
    cluster_id BLOB NOT NULL,
    name TEXT NOT NULL,
    zone TEXT NOT NULL,
    rules_version INTEGER NOT NULL,
    timestamp INTEGER NOT NULL,
    student_pins INTEGER NOT NULL,
    sort_by_surname INTEGER NOT NULL DEFAULT 1,
    locale TEXT NOT NULL DEFAULT '',
    student_idle_minutes INTEGER NOT NULL DEFAULT 10,
    staff_idle_minutes INTEGER NOT NULL DEFAULT 10,
    keep_invitation_codes INTEGER NOT NULL DEFAULT 0,
    safety_message TEXT NOT NULL
);
CREATE TABLE IF NOT EXISTS school_epochs (
    epoch INTEGER PRIMARY KEY,
    position INTEGER NOT NULL,
    timestamp INTEGER NOT NULL,
    author INTEGER NOT NULL,
    machine INTEGER NOT NULL,
    first_id INTEGER NOT NULL
);
CREATE TABLE IF NOT EXISTS school_clock_corrections (
    position INTEGER PRIMARY KEY,
    timestamp INTEGER NOT NULL,
    since INTEGER NOT NULL,
    ahead INTEGER NOT NULL
);
""")


@rule(
    Void,
    160,
    N_("{who} tried to cancel a pending change."),
    N_("{who} cancelled a pending change."),
    signers=set(PrincipalKind) - {PrincipalKind.KIT},
)
def _apply_void(db: Database, command: Void, ctx: CommandContext) -> RuleResult:
    return RuleResult((), Changes.NOTHING)


@rule(
    RulesUpgrade,
    161,
    N_("{who} tried to upgrade the school's data format."),
    N_("{who} upgraded the school's data format to version {number}."),
    signers=(PrincipalKind.PERSON, PrincipalKind.MACHINE),
)
def _apply_rules_upgrade(db: Database, command: RulesUpgrade, ctx: CommandContext) -> RuleResult:
    signer = get_principal(db, ctx.author)
    if signer is not None and signer.kind is PrincipalKind.MACHINE:
        require(command.version <= common_rules_version(db, ctx.timestamp), Outcome.INVALID_RULES_VERSION)
    else:
        require_established(db, ctx)
    require(command.version == active_rules_version(db) + 1, Outcome.INVALID_RULES_VERSION)
    db.execute("UPDATE school_settings SET rules_version = ?", (command.version,))
    return RuleResult((command.version,), Changes.SCHOOL, count=command.version)


def next_rules_version(db: Database, timestamp: int) -> int | None:
    """Return the next rules version if every machine supports it, or None."""
    version = active_rules_version(db) + 1
    return version if version <= common_rules_version(db, timestamp) else None


def is_unsupported_upgrade(db: Database, kind: int, body: bytes, ctx: CommandContext) -> bool:
    """Return whether a verified command would activate a rules version that this build lacks.

    If so, the node must stop before applying it and ask to be updated.
    """
    if kind != RulesUpgrade.KIND:
        return False
    try:
        version = decode(RulesUpgrade, body).version
    except WireError:
        return False
    return (
        version > rules.supported_rules_version() and rules.dry_run(db, kind, body, ctx) == Outcome.ACCEPTED
    )


def is_rules_version_unsupported(db: Database) -> bool:
    """Return whether the school's rules version is newer than this build, as after a downgrade."""
    row = db.execute("SELECT rules_version FROM school_settings").fetchone()
    return row is not None and row[0] > rules.supported_rules_version()


@rule(
    SchoolEdit,
    163,
    N_("{who} tried to change the school's settings."),
    N_("{who} set the school's name and time zone to {subject}."),
    N_("{who} set the school's name and time zone to {subject} and allowed student PINs."),
    N_("{who} set the school's name and time zone to {subject} and changed the safety message."),
    N_(
        "{who} set the school's name and time zone to {subject}, allowed student PINs and changed the "
        "safety message."
    ),
)
def _apply_school_edit(db: Database, command: SchoolEdit, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    audit_variant = command.student_pins + 2 * (command.safety_message != get_safety_message(db))
    effects = (
        command.name,
        command.zone,
        command.student_pins,
        command.safety_message,
        command.sort_by_surname,
    )
    db.execute(
        "UPDATE school_settings SET name = ?, zone = ?, student_pins = ?, safety_message = ?, "
        "sort_by_surname = ?",
        effects,
    )
    db.execute(
        "UPDATE school_settings SET student_idle_minutes = ?, staff_idle_minutes = ?",
        (command.student_idle_minutes, command.staff_idle_minutes),
    )
    db.execute("UPDATE school_settings SET keep_invitation_codes = ?", (command.keep_invitation_codes,))
    subject = f"“{command.name}” ({command.zone})"
    if command.locale == get_school(db)[0].locale:
        return RuleResult(effects, Changes.SCHOOL, subject=subject, count=audit_variant)
    db.execute("UPDATE school_settings SET locale = ?", (command.locale,))
    changes = Changes.SCHOOL | Changes.COURSES
    return RuleResult((*effects, command.locale), changes, subject=subject, count=audit_variant)


def get_safety_message(db: Database) -> str:
    """Return the school's own message for students at risk, or "" if it uses the default."""
    return str(db.execute("SELECT safety_message FROM school_settings").fetchone()[0])


@rule(
    SchoolRecovery,
    162,
    N_("{who} tried to recover the school."),
    N_("{who} recovered the school from computer {subject} (epoch {number})."),
)
def _apply_school_recovery(db: Database, command: SchoolRecovery, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    return _start_epoch(db, command, ctx)


@rule(
    KitRecovery,
    724,
    N_("{who} tried to recover the school."),
    N_("{who} recovered the school from computer {subject} (epoch {number})."),
    signers=(PrincipalKind.KIT,),
)
def _start_epoch(db: Database, command: SchoolRecovery, ctx: CommandContext) -> RuleResult:
    """Start the epoch. All join tokens are revoked, because they point to machines that may be gone."""
    epoch = select_int(db, "SELECT max(epoch) FROM school_epochs") + 1
    require(epoch <= command.epoch <= epoch + MAX_SKIPPED_EPOCHS, Outcome.EPOCH_OUT_OF_ORDER)
    info = command.info
    is_new = command.machine == next_principal_id(db)
    if is_new:
        require_unused_signing_key(db, info.signing_public)
        require_unused_curve_key(db, info.curve_public)
    else:
        keys = machine_public_keys(db, command.machine)
        require(keys == (info.signing_public, info.curve_public), Outcome.EPOCH_OUT_OF_ORDER)
    for machine in command.retained_machines:
        require(machine_public_keys(db, machine) is not None, Outcome.UNKNOWN_MACHINE)
    require(all(1 < index < ctx.index for index in command.erased_entries), Outcome.UNKNOWN_ENTRY)
    statement = recovery_statement(ctx.cluster_id, ctx.author, command.epoch, info)
    require(statement.is_signed_by(info.signing_public, command.proof), Outcome.BAD_KEY_PROOF)
    retained = {command.machine, *command.retained_machines}
    for (machine,) in db.execute("SELECT machine FROM school_machines ORDER BY machine").fetchall():
        if machine not in retained:
            retire_machine(db, machine)
    db.execute("UPDATE school_principals SET active = 0 WHERE kind = ?", (PrincipalKind.TOKEN,))
    if is_new:
        add_machine(db, info, storage_node=True, token=None, timestamp=ctx.timestamp)
    else:
        db.execute(
            "UPDATE school_machines SET storage_node = 1, host = ?, port = ?, files_port = ?, incarnation = ?"
            " WHERE machine = ?",
            (info.host, info.port, info.files_port, info.incarnation, command.machine),
        )
    for index in command.erased_entries:
        schedule_erasure(db, index)
    for person in command.erased_people:
        set_erasure_mark(db, person, ctx.index)
    restart_waits(db, ctx)
    set_separate_copy(db, ctx, is_separate=is_new and not command.retained_machines)
    insert(
        db,
        "school_epochs",
        epoch=command.epoch,
        position=ctx.index,
        timestamp=ctx.timestamp,
        author=ctx.author,
        machine=command.machine,
        first_id=_first_id_of_new_epoch(db, ctx),
    )
    return RuleResult(
        (command.epoch, command.machine),
        Changes.MACHINES | Changes.SCHOOL,
        count=command.epoch,
        subject=info.name,
    )


def _first_id_of_new_epoch(db: Database, ctx: CommandContext) -> int:
    """Skip a random number of IDs, so that none is given out that a lost history has used.

    If one backup is restored twice, the epoch number repeats, and so does the timestamp on a computer whose
    clock is behind. The command's record ID does not, because it is the hash of a random client session.
    """
    return next_principal_id(db) + _MIN_ID_GAP + ctx.record_id % _ID_GAP_RANGE


def validate_genesis(genesis: Genesis) -> None:
    """Check a genesis record's names and keys against the limits that apply to commands.

    The app calls this before signing the record, and a node before accepting it.

    Raises:
        CommandError: A field is invalid.
    """
    if genesis.rules_version > rules.supported_rules_version():
        raise CommandError(
            "rules_version", "is newer than this version of LMS Desktop supports. Update it on this computer"
        )
    validate_field("host", genesis.machine.host, Host)
    validate_field("name", genesis.machine.name, Name)
    validate_field("school_name", genesis.school, Name)
    validate_field("zone", genesis.zone, Zone)
    for field, key in (
        ("recovery_key", genesis.recovery_public),
        ("encryption_key", genesis.administrator.encryption_public),
    ):
        if not is_valid_encryption_key(key):
            raise CommandError(field, "must be a valid encryption key")


def apply_genesis(db: Database, genesis: Genesis, timestamp: int) -> None:
    """Create the school in an empty database from log entry 1, inside the caller's transaction.

    The administrator's name and wrapped keys follow in their first commands.

    Raises:
        CommandError: The genesis record is invalid.
    """
    validate_genesis(genesis)
    create_tables(db)
    insert(
        db,
        "school_settings",
        id=1,
        cluster_id=genesis.cluster_id,
        name=genesis.school,
        zone=genesis.zone,
        rules_version=genesis.rules_version,
        timestamp=timestamp,
        student_pins=0,
        safety_message="",
    )
    administrator = genesis.administrator
    person = add_principal(db, PrincipalKind.PERSON, None)
    insert(
        db,
        "school_people",
        person=person,
        name=ERASED_TEXT,
        username=ERASED_USERNAME,
        role=Role.ADMINISTRATOR,
        key=0,
        timestamp=timestamp,
        position=1,
    )
    register_person_keys(db, person, administrator.signing_public, administrator.encryption_public, timestamp)
    add_first_kit(db, genesis, timestamp)
    machine = add_machine(db, genesis.machine, storage_node=True, token=None, timestamp=timestamp)
    insert(
        db,
        "school_epochs",
        epoch=1,
        position=1,
        timestamp=timestamp,
        author=person,
        machine=machine,
        first_id=1,
    )


_CLOCK_COLUMNS = frozenset(
    (
        "timestamp",
        "reported_at",
        "closed_at",
        "seen",
        "released",
        "withdrawn",
        "waiting",
        "queued_at",
        "earliest_attestation",
        "arrived",
        "asked_at",
        "edited_at",
        "left_at",
        "joined_at",
        "accepted_at",
        "archived_at",
    )
)
"""Columns that hold clock readings, as opposed to user-chosen times such as due dates.

`school_submission_status` is exempt, because its columns with these names hold IDs.
"""
_LEEWAY_MS = 60_000  # allows for local clock skew; the preceding entry's times are further away


def shift_timestamps_back(db: Database, first: int, last: int, offset_ms: int) -> None:
    """Correct stored times after cluster time ran ahead.

    Subtracts `offset_ms` from every time recorded between `first` and `last` (Unix ms), and from the expiry
    times of the tokens, guests and grants created in that period.
    """
    span = (offset_ms, first - _LEEWAY_MS, last + _LEEWAY_MS)
    for table in ("school_tokens", "school_machines", "school_devices"):
        db.execute(f"UPDATE {table} SET expires = expires - ? WHERE timestamp BETWEEN ? AND ?", span)
    columns = db.execute(
        "SELECT t.name, c.name FROM sqlite_master t JOIN pragma_table_info(t.name) c WHERE t.type = 'table'"
        " AND t.name GLOB 'school_*'"
        " AND t.name NOT IN ('school_submission_status', 'school_clock_corrections')"
    ).fetchall()
    for table, column in columns:
        if column in _CLOCK_COLUMNS:
            db.execute(f"UPDATE {table} SET {column} = {column} - ? WHERE {column} BETWEEN ? AND ?", span)


class SchoolRow(Row):
    """The school's identity and settings (see `SchoolEdit`).

    Attributes:
        rules_version: The version in force.
        epoch: Starts at 1 and increases with each disaster recovery.
    """

    cluster_id: bytes
    name: str
    zone: str
    student_pins: bool
    safety_message: str
    sort_by_surname: bool
    rules_version: int
    epoch: int
    locale: str = ""
    student_idle_minutes: IdleMinutes = DEFAULT_IDLE_MINUTES
    staff_idle_minutes: IdleMinutes = DEFAULT_IDLE_MINUTES
    keep_invitation_codes: bool = False


class ClockCorrectionRow(Row):
    """A correction of cluster time, made at ``timestamp``.

    Entries before log index ``position`` with a timestamp of at least ``since`` really happened ``ahead`` ms
    earlier.
    """

    position: int
    timestamp: int
    since: int
    ahead: int


class EpochRow(Row):
    """The start of an epoch: its first log index, time, author and initial voter.

    Attributes:
        first_id: Where the epoch's principal IDs and course key generations start. It is 1 in the first
            epoch. Unlike ``epoch``, it differs between two restores of the same backup.
    """

    epoch: int
    position: int
    timestamp: int
    author: int
    machine: int
    first_id: int


@query(remote=Remote(rows=Scope.NONE))
def get_school(db: Database) -> list[SchoolRow]:
    """Return one row with the school's identity and settings."""
    return fetch_rows(
        SchoolRow,
        db.execute("SELECT *, (SELECT max(epoch) FROM school_epochs) AS epoch FROM school_settings"),
    )


@query
def list_clock_corrections(db: Database) -> list[ClockCorrectionRow]:
    """Return all corrections of cluster time, newest first."""
    return fetch_rows(
        ClockCorrectionRow, db.execute("SELECT * FROM school_clock_corrections ORDER BY position DESC")
    )


@query(remote=Remote(rows=Scope.NONE))
def list_epochs(db: Database) -> list[EpochRow]:
    """Return the school's epochs, oldest first."""
    return fetch_rows(
        EpochRow,
        db.execute("SELECT * FROM school_epochs ORDER BY epoch"),
    )

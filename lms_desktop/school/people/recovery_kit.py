"""The recovery kit as a signer, with which a school that has lost its administrators appoints a new one.

The genesis record has the kit's public signing key. The kit can be the author of a command only while it is
registered: set-up registers it, and an administrator can revoke it. Each command here names the `KitState`
that it was made for and advances that state, so it cannot be replayed, even after a backup is restored.
"""

from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import (
    PersonName,
    Role,
    SortName,
    WrappedKeysBytes,
    erase_names,
    register_person_keys,
    require_administrator,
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
    require_unused_signing_key,
    rule,
    select_int,
)
from lms_desktop.school.schema import Command, Database, Number, PublicKey, Signature, Username
from lms_desktop.trust.primitives import is_valid_encryption_key
from lms_desktop.trust.statements import Statement, kit_registration_statement
from lms_desktop.wire import Count, Record

MAX_EVENTS_PER_KIND = 10


class KitState(Record):
    """A point in the history of the recovery kit.

    Attributes:
        first_id: The `EpochRow.first_id` of the current epoch, which identifies it even if one backup is
            restored twice.
        counter: The number of registrations, revocations and appointments so far.
    """

    first_id: Number
    counter: Count


INITIAL_KIT_STATE = KitState(first_id=1, counter=0)


class KitRegister(Command):
    """Let the recovery kit appoint administrators and restore backups (administrators).

    Attributes:
        proof: The kit's signature of `kit_registration_statement`. It shows that the administrator has the
            kit, so that a lost kit cannot be registered again.
    """

    state: KitState
    proof: Signature


class KitRevoke(Command):
    """Revoke the registration of the recovery kit (administrators). The kit can still decrypt."""

    state: KitState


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
        principal: The ID under which the kit signs, or None if it is unregistered or revoked.
        next_principal: The ID that an appointed administrator would get.
    """

    state: KitState
    principal: int | None
    next_principal: int


class KitEventRow(Row):
    """An accepted command of this module. ``name`` is that of its author, or of the appointed person."""

    counter: int
    kind: int
    name: str
    timestamp: int


register_tables("""
CREATE TABLE IF NOT EXISTS school_kit_events (
    counter INTEGER PRIMARY KEY,
    kind INTEGER NOT NULL,
    kit INTEGER NOT NULL,
    person INTEGER NOT NULL,
    timestamp INTEGER NOT NULL
);
""")


def require_recovery_signature(db: Database, statement: Statement, signature: bytes) -> None:
    """Reject the command unless the recovery kit signed `statement`. The kit need not be registered."""
    require(statement.is_signed_by(_kit_signing_key(db), signature), Outcome.BAD_KEY_PROOF)


def _kit_signing_key(db: Database) -> bytes:
    return bytes(db.execute("SELECT recovery_signing FROM school_settings").fetchone()[0])


def registered_kit(db: Database) -> int | None:
    """Return the principal ID of the recovery kit, or None if it is unregistered or revoked."""
    kit = _find_kit(db)
    return kit.number if kit is not None and kit.active else None


def _find_kit(db: Database) -> Principal | None:
    row = db.execute("SELECT kit FROM school_kit_events WHERE counter = 1").fetchone()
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


def _add_event(db: Database, command: Command, kit: int | None, person: int, ctx: CommandContext) -> None:
    insert(db, "school_kit_events", kind=command.KIND, kit=kit, person=person, timestamp=ctx.timestamp)


@rule(
    KitRegister,
    720,
    N_("{who} tried to register the recovery kit."),
    N_("{who} registered the recovery kit."),
)
def _apply_kit_register(db: Database, command: KitRegister, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    _require_state(db, command.state)
    statement = kit_registration_statement(ctx.cluster_id, command.state, ctx.author)
    require_recovery_signature(db, statement, command.proof)
    known = _find_kit(db)
    if known is None:
        public = _kit_signing_key(db)
        require_unused_signing_key(db, public)
        kit = add_principal(db, PrincipalKind.KIT, public)
    else:
        kit = known.number
        db.execute("UPDATE school_principals SET active = 1 WHERE number = ?", (kit,))
    _add_event(db, command, kit, ctx.author, ctx)
    return RuleResult((kit,), Changes.PEOPLE)


@rule(
    KitRevoke,
    721,
    N_("{who} tried to revoke the recovery kit."),
    N_("{who} revoked the recovery kit."),
)
def _apply_kit_revoke(db: Database, command: KitRevoke, ctx: CommandContext) -> RuleResult:
    require_administrator(db, ctx)
    kit = _require_state(db, command.state).principal
    require(kit is not None, Outcome.KIT_NOT_REGISTERED)
    db.execute("UPDATE school_principals SET active = 0 WHERE number = ?", (kit,))
    _add_event(db, command, kit, ctx.author, ctx)
    return RuleResult((kit,), Changes.PEOPLE)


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
    _add_event(db, command, ctx.author, person, ctx)
    return RuleResult((person,), Changes.PEOPLE, person=person)

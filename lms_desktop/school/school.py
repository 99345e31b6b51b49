"""The school itself: how it begins and begins again, its settings, its clock, the version of its rules.

``school_clocks`` has each time that the class's clock was set right; it was ``ahead`` by so many ms from the
stamp ``since`` on.
"""

from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.school import limits, rulebook
from lms_desktop.school.machines import (
    MachineFacts,
    Rules,
    add_machine,
    identity,
    keys_of,
    known_rules,
    refuse_taken_curve,
    retire,
)
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people import Role, give_keys, require_administrator
from lms_desktop.school.queries import Row, query, rows
from lms_desktop.school.rulebook import (
    CommandContext,
    Done,
    PrincipalKind,
    create,
    insert,
    new_principal,
    number,
    principal,
    refuse_taken_key,
    refuse_unless,
    rule,
    tables,
    version_in_force,
)
from lms_desktop.school.schema import (
    EMPTIED_LINE,
    EMPTIED_LOGIN,
    Command,
    CommandError,
    Database,
    Host,
    Name,
    Number,
    Signature,
    Zone,
    check,
    prose,
    size,
)
from lms_desktop.translation import N_
from lms_desktop.trust.envelope import Envelope, split_payload
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.genesis import FirstMachine, Genesis
from lms_desktop.trust.primitives import can_seal_to, hash_, verify
from lms_desktop.trust.wire import WireError, decode


class Void(Command):
    """Takes the place of a command that its author dropped; any author."""


class RulesRaise(Command):
    """The school's rules rise by one version: a machine says so once all of them know it, or an administrator
    at any time. Nodes without it then ask to be updated."""

    version: Rules


class SchoolRestart(Command):
    """An administrator restores the school from a backup, or restarts it where its other machines are lost:
    ``epoch`` begins with ``machine`` as its only voter. That is one of the school, with its own keys, or a
    new one, which will be that principal. The machines ``along`` stay; all others are retired.

    ``proof`` is the machine key's signature over `restart_message`.
    """

    epoch: Annotated[int, Meta(ge=2, le=1_000_000)]
    machine: Number
    facts: MachineFacts
    proof: Signature
    along: Annotated[tuple[Number, ...], size(0, limits.MACHINES_ALONG)] = ()


class SchoolEdit(Command):
    """An administrator renames the school, moves it to another time zone, or says whether students may unlock
    their seat by a PIN, and whom to call for a child who writes to the tutor of harm or danger (``care``;
    empty: `CARE`). No due time moves: each assignment has its own zone."""

    name: Name
    zone: Zone
    student_pins: bool = False
    care: Annotated[str, prose(limits.CARE)] = ""


CARE: Final = N_(
    "It is always right to ask for help.\n\n"
    "If you are in danger now, call the emergency number: 112 in all of Europe and in many other countries, "
    "911 in North America.\n\n"
    "Talk to an adult you trust, such as a teacher or the school nurse."
)
"""What such a child reads where the school has set nothing."""


_RESTART = b"LMS/v1/restart\0"


def restart_message(cluster_id: bytes, author: int, epoch: int, facts: FirstMachine) -> bytes:
    """The message that the new machine's key signs in `SchoolRestart`."""
    numbers = author.to_bytes(8, "big") + epoch.to_bytes(8, "big")
    return hash_(_RESTART, cluster_id, numbers, identity(facts))


class RestartError(TrustError):
    """A RESTART entry that does not hold an administrator's command to restart the school."""


def read_restart(payload: bytes) -> SchoolRestart:
    """The command in a RESTART entry, which is to an epoch what the genesis is to the school: Raft takes its
    first configuration from it, one machine alone. It stands after the last entry of the epoch before, in a
    later term. No leader proposes one and no voter takes one: only who fetches the log meets it there.

    Whether it is rightly signed is the ledger's to judge. Raises RestartError."""
    try:
        envelope = Envelope.parse(split_payload(payload)[0])
        if envelope.kind != SchoolRestart.KIND:
            raise RestartError("This entry does not restart the school.")
        return decode(SchoolRestart, envelope.body)
    except TrustError as error:
        raise RestartError(f"This entry does not restart the school: {error}") from error


tables("""
CREATE TABLE IF NOT EXISTS school_school (
    id INTEGER PRIMARY KEY CHECK (id = 1), cluster_id BLOB NOT NULL, name TEXT NOT NULL, zone TEXT NOT NULL,
    recovery BLOB NOT NULL, rules_version INTEGER NOT NULL, stamp INTEGER NOT NULL,
    student_pins INTEGER NOT NULL, care TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS school_epochs (
    epoch INTEGER PRIMARY KEY, position INTEGER NOT NULL, stamp INTEGER NOT NULL, author INTEGER NOT NULL,
    machine INTEGER NOT NULL);
CREATE TABLE IF NOT EXISTS school_clocks (
    position INTEGER PRIMARY KEY, stamp INTEGER NOT NULL, since INTEGER NOT NULL, ahead INTEGER NOT NULL);
""")


@rule(
    Void,
    160,
    N_("{who} tried to take something back."),
    N_("{who} took back something that had not been accepted."),
    signers=tuple(PrincipalKind),
)
def _void(db: Database, command: Void, ctx: CommandContext) -> Done:
    return Done((), Changes.NOTHING)


@rule(
    RulesRaise,
    161,
    N_("{who} tried to raise the school's rules."),
    N_("{who} raised the school's rules to version {number}."),
    signers=(PrincipalKind.PERSON, PrincipalKind.MACHINE),
)
def _rules_raise(db: Database, command: RulesRaise, ctx: CommandContext) -> Done:
    signer = principal(db, ctx.author)
    if signer is not None and signer.kind is PrincipalKind.MACHINE:
        refuse_unless(command.version <= known_rules(db, ctx.stamp), Outcome.RULES_NOT_RAISED)
    else:
        require_administrator(db, ctx)
    refuse_unless(command.version == version_in_force(db) + 1, Outcome.RULES_NOT_RAISED)
    db.execute("UPDATE school_school SET rules_version = ?", (command.version,))
    return Done((command.version,), Changes.NOTHING, count=command.version)


def next_rules(db: Database, stamp: int) -> int | None:
    """The version to which the school's rules can rise now, as every machine knows it."""
    following = version_in_force(db) + 1
    return following if following <= known_rules(db, stamp) else None


def needs_newer(db: Database, kind: int, body: bytes, ctx: CommandContext) -> bool:
    """Whether the node must stop before this verified command and ask to be updated: the rules rise to a
    version that it lacks."""
    if kind != RulesRaise.KIND:
        return False
    try:
        version = decode(RulesRaise, body).version
    except WireError:
        return False
    return version > rulebook.newest_rules() and rulebook.foresee(db, kind, body, ctx) == Outcome.ACCEPTED


def lacks_version(db: Database) -> bool:
    """Whether the school works by rules that this program lacks, as after it was put back to an earlier
    one."""
    row = db.execute("SELECT rules_version FROM school_school").fetchone()
    return row is not None and row[0] > rulebook.newest_rules()


@rule(
    SchoolEdit,
    163,
    N_("{who} tried to change the school's settings."),
    N_("{who} made the school's name and time zone {subject}."),
    N_("{who} made the school's name and time zone {subject}, and lets students have a PIN."),
    N_("{who} made the school's name and time zone {subject}, and changed what a child in danger reads."),
    N_(
        "{who} made the school's name and time zone {subject}, lets students have a PIN, and changed what a "
        "child in danger reads."
    ),
)
def _school_edit(db: Database, command: SchoolEdit, ctx: CommandContext) -> Done:
    require_administrator(db, ctx)
    form = command.student_pins + 2 * (command.care != care(db))
    effects = (command.name, command.zone, command.student_pins, command.care)
    db.execute("UPDATE school_school SET name = ?, zone = ?, student_pins = ?, care = ?", effects)
    subject = f"“{command.name}” ({command.zone})"
    return Done(effects, Changes.SCHOOL, subject=subject, count=form)


def care(db: Database) -> str:
    """Whom the school names to a child in danger; empty where it has set nothing."""
    return str(db.execute("SELECT care FROM school_school").fetchone()[0])


@rule(
    SchoolRestart,
    162,
    N_("{who} tried to restart the school."),
    N_("{who} restarted the school from the machine {subject}: epoch {number}."),
)
def _school_restart(db: Database, command: SchoolRestart, ctx: CommandContext) -> Done:
    """What could still join by a token would look for machines that are gone, so
    tokens end with them."""
    require_administrator(db, ctx)
    epoch = number(db, "SELECT max(epoch) FROM school_epochs") + 1
    refuse_unless(command.epoch == epoch, Outcome.EPOCH_OUT_OF_ORDER)
    facts = command.facts
    is_new = command.machine == number(db, "SELECT max(number) FROM school_principals") + 1
    if is_new:
        refuse_taken_key(db, facts.signing_public)
        refuse_taken_curve(db, facts.curve_public)
    else:
        keys = keys_of(db, command.machine)
        refuse_unless(keys == (facts.signing_public, facts.curve_public), Outcome.EPOCH_OUT_OF_ORDER)
    for machine in command.along:
        refuse_unless(keys_of(db, machine) is not None, Outcome.UNKNOWN_MACHINE)
    message = restart_message(ctx.cluster_id, ctx.author, command.epoch, facts)
    refuse_unless(verify(facts.signing_public, message, command.proof), Outcome.BAD_KEY_PROOF)
    stay = {command.machine, *command.along}
    for (machine,) in db.execute("SELECT machine FROM school_machines ORDER BY machine").fetchall():
        if machine not in stay:
            retire(db, machine)
    db.execute("UPDATE school_principals SET active = 0 WHERE kind = ?", (PrincipalKind.TOKEN,))
    if is_new:
        add_machine(db, facts, keeper=True, token=None, stamp=ctx.stamp)
    else:
        db.execute(
            "UPDATE school_machines SET keeper = 1, host = ?, port = ?, files_port = ?, incarnation = ?"
            " WHERE machine = ?",
            (facts.host, facts.port, facts.files_port, facts.incarnation, command.machine),
        )
    insert(
        db,
        "school_epochs",
        epoch=command.epoch,
        position=ctx.index,
        stamp=ctx.stamp,
        author=ctx.author,
        machine=command.machine,
    )
    return Done(
        (command.epoch, command.machine),
        Changes.MACHINES | Changes.SCHOOL,
        count=command.epoch,
        subject=facts.name,
    )


def check_genesis(genesis: Genesis) -> None:
    """Holds the names and keys of a genesis to the limits of the commands that add people and machines.

    Raises `CommandError`. Asked by the app before it signs a genesis, and by a node before it takes one.
    """
    if genesis.rules_version > rulebook.newest_rules():
        raise CommandError("rules_version", "is newer than this LMS Desktop. Update it on this machine")
    check("host", genesis.machine.host, Host)
    check("name", genesis.machine.name, Name)
    check("school_name", genesis.school, Name)
    check("zone", genesis.zone, Zone)
    for field, key in (
        ("recovery_key", genesis.recovery_public),
        ("sealing_key", genesis.administrator.sealing_public),
    ):
        if not can_seal_to(key):
            raise CommandError(field, "must be a key that can be sealed to")


def found(db: Database, genesis: Genesis, stamp: int) -> None:
    """Applies the genesis, entry 1, to an empty database inside the caller's transaction.

    The administrator's names and wrapped keys come with their first commands. Raises `CommandError`.
    """
    check_genesis(genesis)
    create(db)
    insert(
        db,
        "school_school",
        id=1,
        cluster_id=genesis.cluster_id,
        name=genesis.school,
        zone=genesis.zone,
        recovery=genesis.recovery_public,
        rules_version=genesis.rules_version,
        stamp=stamp,
        student_pins=0,
        care="",
    )
    administrator = genesis.administrator
    person = new_principal(db, PrincipalKind.PERSON, None)
    insert(
        db,
        "school_people",
        person=person,
        name=EMPTIED_LINE,
        login=EMPTIED_LOGIN,
        role=Role.ADMINISTRATOR,
        key=0,
        stamp=stamp,
        position=1,
    )
    give_keys(db, person, administrator.signing_public, administrator.sealing_public, stamp)
    machine = add_machine(db, genesis.machine, keeper=True, token=None, stamp=stamp)
    insert(db, "school_epochs", epoch=1, position=1, stamp=stamp, author=person, machine=machine)


_TIMES = frozenset(
    (
        "stamp",
        "said",
        "ended",
        "seen",
        "released",
        "withdrawn",
        "waiting",
        "queued_at",
        "earliest_ticket",
        "asked_at",
    )
)
"""The columns with times by the clocks of the class and its machines, but in `school_standings`: there those
are references. What people chose, as a due time, is none."""
_LEEWAY_MS = 60_000  # a machine's own times lie beside the stamp: those of the entry before are further off


def set_back(db: Database, first: int, last: int, by: int) -> None:
    """Take `by` ms off all times that were noted from `first` to `last` (ms UTC), while the class's clock was
    ahead, and off what was to expire some time after."""
    span = (by, first - _LEEWAY_MS, last + _LEEWAY_MS)
    for table in ("school_tokens", "school_machines"):
        db.execute(f"UPDATE {table} SET expires = expires - ? WHERE stamp BETWEEN ? AND ?", span)
    columns = db.execute(
        "SELECT t.name, c.name FROM sqlite_master t JOIN pragma_table_info(t.name) c WHERE t.type = 'table'"
        " AND t.name GLOB 'school_*' AND t.name NOT IN ('school_standings', 'school_clocks')"
    ).fetchall()
    for table, column in columns:
        if column in _TIMES:
            db.execute(f"UPDATE {table} SET {column} = {column} - ? WHERE {column} BETWEEN ? AND ?", span)


class SchoolRow(Row):
    """The school itself; ``epoch`` counts from 1 and grows with each restore from a backup; ``student_pins``:
    students too may unlock their seat by a PIN; ``care``: whom a child in danger is told to call, empty for
    `CARE`; ``rules_version``: by which it works."""

    cluster_id: bytes
    name: str
    zone: str
    recovery: bytes
    student_pins: bool
    care: str
    rules_version: int
    epoch: int


class ClockRow(Row):
    """The clock was set right at ``stamp``. Entries before ``position`` that are stamped ``since`` or
    later came so many ms earlier: it was ``ahead``."""

    position: int
    stamp: int
    since: int
    ahead: int


class EpochRow(Row):
    """When an epoch began, by whom, and on which machine alone."""

    epoch: int
    position: int
    stamp: int
    author: int
    machine: int


@query
def school(db: Database) -> list[SchoolRow]:
    """The school: one row."""
    return rows(
        SchoolRow,
        db.execute("SELECT *, (SELECT max(epoch) FROM school_epochs) AS epoch FROM school_school"),
    )


@query
def clocks(db: Database) -> list[ClockRow]:
    """Each time that the school's clock was set right, the last first."""
    return rows(ClockRow, db.execute("SELECT * FROM school_clocks ORDER BY position DESC"))


@query
def epochs(db: Database) -> list[EpochRow]:
    """The school's epochs in their order."""
    return rows(
        EpochRow,
        db.execute("SELECT * FROM school_epochs ORDER BY epoch"),
    )

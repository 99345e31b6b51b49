"""How commands are judged and applied: the register of their rules, and what every rule works with.

Each area of the school registers its commands here, with what the audit says of them, and its tables. Those
are a view of the ledger, rebuilt from it at will: references and times are integers, keys and boxes bytes,
and nothing in them is unsealed. Where something belongs to a course rather than to an assignment of it,
``assignment`` is 0. ``position`` is the ledger index of the entry that a row's words came with (a person's:
their name and login), and ``quoted`` that of the entry that a row of the audit took its ``subject`` from.

What is made for each command is a `Struct`, the cheapest record to make: apply is a node's hottest path.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from enum import IntEnum
from functools import cache
from typing import Any, Protocol, TypeVar

from msgspec import Struct

from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.schema import (
    EMPTIED_LINE,
    Command,
    Database,
    Value,
    has_newer_fields,
    newest_field,
    reference,
)
from lms_desktop.trust.wire import WireError, decode

Effects = tuple[Value, ...]
AuditEntry = tuple[Value, ...]
"""The columns of `school_audit`."""


class PrincipalKind(IntEnum):
    """Who may sign: each kind of principal signs only its own kinds of command."""

    PERSON = 1
    MACHINE = 2
    INVITATION = 3
    TOKEN = 4


class Principal(Struct, frozen=True, gc=False):
    """Who may sign. ``public`` is none for a person who has not signed in yet."""

    number: int
    kind: PrincipalKind
    public: bytes | None
    active: bool


class Log(Protocol):
    """What rules may ask of the ledger as it is before the command that they judge."""

    def head_at(self, index: int) -> bytes | None:
        """The head after the entry at this index; none where there is none yet."""

    def voters_since(self, index: int) -> Sequence[Collection[int]]:
        """The voters at this index, then those of each later configuration."""

    def remains(self, entries: Collection[int]) -> Mapping[int, tuple[int, bytes]]:
        """Of these entries, and of repeats of the same commands: their kind, and the hash of what is kept of
        them once they are erased. Without those that are no readable command."""


class CommandContext(Struct, frozen=True, gc=False):
    """A command's place in the ledger, and what the ledger found out about it.

    ``stamp`` is the entry's. ``tickets`` are (machine, time) of each machine that gave a valid one, by
    machine; ``voters`` counts the voters of the configuration at ``index``; ``signer`` is the author, where
    the caller has looked it up already. ``erased``: the command's content is gone, and it was accepted once.
    """

    index: int
    stamp: int
    author: int
    lane: bytes
    seq: int
    cluster_id: bytes
    tickets: tuple[tuple[int, int], ...] = ()
    voters: int = 1
    signer: Principal | None = None
    log: Log | None = None
    erased: bool = False

    @property
    def reference(self) -> int:
        """The reference of what this command makes."""
        return reference(self.author, self.lane, self.seq)

    @property
    def origin(self) -> dict[str, Value]:
        """Which command makes a row, and when: the columns of `ORIGIN`."""
        values = (self.author, self.lane, self.seq, self.stamp, self.index)
        return dict(zip(("author", "lane", "seq", "stamp", "position"), values, strict=True))


class Ruling(Struct, frozen=True, gc=False):
    """What became of a command. ``effects`` is the kind's positional array, empty for a refusal;
    ``audit`` the row for `school_audit`, if there is to be one."""

    code: int
    effects: Effects = ()
    changes: Changes = Changes.NOTHING
    audit: AuditEntry | None = None


class Done(Struct, frozen=True, gc=False):
    """An accepted command: its effects, what changed, and what the audit says of it. ``quoted`` is the entry
    whose content ``subject`` is, if it is content."""

    effects: Effects
    changes: Changes
    course: int | None = None
    person: int | None = None
    count: int | None = None
    subject: str = ""
    quoted: int | None = None
    audited: bool = True


class RuleRefusal(Exception):
    """A rule's refusal; raised before its first write, and never outside `rules.apply`."""

    def __init__(self, code: Outcome) -> None:
        super().__init__(code.sentence)
        self.code = code


Run = Callable[[Database, Any, CommandContext], Done]
Erase = Callable[[Database, Sequence[int]], None]
"""Takes the content out of the rows of the commands at these positions: they are then as if it had never been
there."""


@dataclass(slots=True)
class Kind:
    """A kind of command: who may sign it, what the audit says of it, and its rules.

    ``done`` takes the names; ``tried`` stands alone, because what a refused command says about itself proves
    nothing. Where ``done`` has several forms, the ``count`` of what was `Done` chooses. ``rules`` has, by the
    version of the school's rules from which on each holds, what applies it: the latest last.
    """

    command: type[Command]
    signers: frozenset[PrincipalKind]
    tried: str
    done: tuple[str, ...]
    erase: Erase | None
    rules: list[tuple[int, Run]] = field(default_factory=list)


KINDS: dict[int, Kind] = {}
"""Every kind of command by its number on the wire. The numbers are frozen; each area has its own range with
room to grow: 1 people, 20 machines, 40 courses, 60 materials, 80 assignments, 100 submissions, 120 grades,
140 progress, 160 the school, 180 the tutor, 200 questions, 220 announcements,
240 drafts."""

_TABLES: list[str] = []

C = TypeVar("C", bound=Command)


def rule(
    command: type[C],
    number: int = 0,
    tried: str = "",
    *done: str,
    signers: Collection[PrincipalKind] = (PrincipalKind.PERSON,),
    erase: Erase | None = None,
    since: int = 1,
) -> Callable[[Callable[[Database, C, CommandContext], Done]], Run]:
    """Registers a kind of command by its number with the function that judges and applies it; the other
    arguments as in `Kind`.

    Once more for the same command, with a later ``since`` and nothing else, the function takes the place of
    the one before from that version of the school's rules on. What the earlier one did stays, for the entries
    under it.
    """

    def register(run: Callable[[Database, C, CommandContext], Done]) -> Run:
        if number:
            assert number not in KINDS
            command.KIND = number
            KINDS[number] = Kind(command, frozenset(signers), tried, done, erase)
        KINDS[command.KIND].rules.append((since, run))
        return run

    return register


def newest_rules() -> int:
    """The newest version of the rules that this program knows; it covers the kinds and their fields."""
    return max(max(newest_field(kind.command), kind.rules[-1][0]) for kind in KINDS.values())


def is_erasable(kind: int) -> bool:
    """Whether a purge may name commands of this kind: those with content."""
    return kind in KINDS and KINDS[kind].erase is not None


def tables(statements: str) -> None:
    """Registers tables of the school, by the SQL that makes them where they are not there yet."""
    _TABLES.extend(filter(str.strip, statements.split(";")))


def create(db: Database) -> None:
    """Makes the tables that are not there yet, inside the caller's transaction."""
    for statement in _TABLES:
        db.execute(statement)


tables("""
CREATE TABLE IF NOT EXISTS school_principals (
    number INTEGER PRIMARY KEY, kind INTEGER NOT NULL, public BLOB, active INTEGER NOT NULL);
CREATE UNIQUE INDEX IF NOT EXISTS school_principals_public ON school_principals (public);

CREATE TABLE IF NOT EXISTS school_audit (
    position INTEGER PRIMARY KEY, stamp INTEGER NOT NULL, author INTEGER NOT NULL, kind INTEGER NOT NULL,
    code INTEGER NOT NULL, course INTEGER, person INTEGER, count INTEGER, subject TEXT NOT NULL,
    quoted INTEGER);
CREATE INDEX IF NOT EXISTS school_audit_author ON school_audit (author);
CREATE INDEX IF NOT EXISTS school_audit_person ON school_audit (person) WHERE person IS NOT NULL;
CREATE INDEX IF NOT EXISTS school_audit_forks ON school_audit (position) WHERE code = 124; -- OTHER_HEAD
""")

ORIGIN = (
    "author INTEGER NOT NULL, lane BLOB NOT NULL, seq INTEGER NOT NULL, stamp INTEGER NOT NULL, "
    "position INTEGER NOT NULL"
)
"""The columns that say which command made a row, and when."""


def insert(db: Database, table: str, **values: Value) -> None:
    """Adds a row; columns that are not named are nil, or hold their default."""
    db.execute(_insertion(table, tuple(values)), tuple(values.values()))


def empties(table: str, **columns: str | bytes) -> Erase:
    """How a table is emptied: by what these columns hold then, unless they are nil."""
    changed = ", ".join(f"{name} = CASE WHEN {name} IS NULL THEN NULL ELSE ? END" for name in columns)

    def erase(db: Database, positions: Sequence[int]) -> None:
        of_entries(db, f"UPDATE {table} SET {changed} WHERE position", positions, *columns.values())

    return erase


def of_entries(db: Database, sql: str, positions: Collection[int], *values: Value) -> list[Any]:
    """What this does to, or selects of, the rows whose column at its end has one of these positions; `values`
    are those of the marks before."""
    marks = ", ".join("?" * len(positions))
    return db.execute(f"{sql} IN ({marks})", (*values, *positions)).fetchall()


@cache
def _insertion(table: str, columns: tuple[str, ...]) -> str:
    return f"INSERT INTO {table} ({', '.join(columns)}) VALUES ({', '.join('?' * len(columns))})"


def refuse_unless(condition: object, code: Outcome) -> None:
    """Raises `RuleRefusal` with the code unless the condition holds."""
    if not condition:
        raise RuleRefusal(code)


def find(db: Database, unknown: Outcome, sql: str, values: Any = ()) -> Any:
    """The first row that this selects. Refuses with the code if there is none."""
    row = db.execute(sql, values).fetchone()
    refuse_unless(row is not None, unknown)
    return row


def number(db: Database, sql: str, values: Any = ()) -> int:
    """The one number that this selects."""
    return int(db.execute(sql, values).fetchone()[0])


def refuse_any(db: Database, code: Outcome, sql: str, values: Any = ()) -> None:
    """Refuses with the code if this selects anything."""
    refuse_unless(db.execute(sql, values).fetchone() is None, code)


def principal(db: Database, number: int) -> Principal | None:
    """The principal of a number, by which the ledger checks signatures; none if there is none."""
    row = db.execute(
        "SELECT kind, public, active FROM school_principals WHERE number = ?", (number,)
    ).fetchone()
    return None if row is None else Principal(number, PrincipalKind(row[0]), row[1], bool(row[2]))


def new_principal(db: Database, kind: PrincipalKind, public: bytes | None) -> int:
    """Counts a principal in. Numbers begin at 1 and are never reused."""
    cursor = db.execute(
        "INSERT INTO school_principals (number, kind, public, active) "
        "VALUES ((SELECT coalesce(max(number), 0) + 1 FROM school_principals), ?, ?, 1)",
        (kind, public),
    )
    assert cursor.lastrowid is not None
    return cursor.lastrowid


def refuse_taken_key(db: Database, public: bytes) -> None:
    """A signing key stands for one principal, for ever."""
    refuse_any(
        db,
        Outcome.KEY_TAKEN,
        "SELECT 1 FROM school_principals WHERE public = :key "
        "UNION ALL SELECT 1 FROM school_person_keys WHERE signing = :key",
        {"key": public},
    )


def require_new(db: Database, table: str, key: str, ctx: CommandContext) -> int:
    """The reference of what the command makes. Refuses if another thing of the table bears it."""
    made = ctx.reference
    refuse_any(db, Outcome.ALREADY_EXISTS, f"SELECT 1 FROM {table} WHERE {key} = ?", (made,))
    return made


_INACTIVE = {
    PrincipalKind.PERSON: Outcome.AUTHOR_INACTIVE,
    PrincipalKind.MACHINE: Outcome.MACHINE_RETIRED,
    PrincipalKind.INVITATION: Outcome.INVITATION_USED,
    PrincipalKind.TOKEN: Outcome.TOKEN_REVOKED,
}


def apply(db: Database, kind: int, body: bytes, ctx: CommandContext) -> Ruling:
    """Applies a verified command inside the caller's transaction; a refusal is a `Ruling` too.

    The author's signature, lane and seq are the ledger's to check, and the audit is its to write, of many
    commands at once.
    """
    try:
        done = _run(db, kind, body, ctx)
    except RuleRefusal as refusal:
        return refused(ctx, kind, refusal.code)
    if not done.audited:
        return Ruling(0, done.effects, done.changes)
    return Ruling(0, done.effects, _with_audit(done.changes), _audited(ctx, kind, 0, done))


def _run(db: Database, kind: int, body: bytes, ctx: CommandContext) -> Done:
    found = KINDS.get(kind)
    run = None if found is None else _in_force(db, found)
    if found is None or run is None:
        raise RuleRefusal(Outcome.UNKNOWN_KIND)
    author = ctx.signer or principal(db, ctx.author)
    if author is None:
        raise RuleRefusal(Outcome.UNKNOWN_AUTHOR)
    if author.kind not in found.signers:
        raise RuleRefusal(Outcome.WRONG_AUTHOR)
    if not author.active:
        raise RuleRefusal(_INACTIVE[author.kind])
    return run(db, _read(db, found.command, body), ctx)


def _read(db: Database, kind: type[Command], body: bytes) -> Command:
    """The command. Programs from before and after a new field refuse it alike, until the rules have it."""
    try:
        command = decode(kind, body)
    except WireError:
        command = None
    if command is None or newest_field(kind) > 1:
        refuse_unless(not has_newer_fields(kind, body, version_in_force(db)), Outcome.UNKNOWN_FIELD)
    if command is None:
        raise RuleRefusal(Outcome.INVALID)
    return command


def _in_force(db: Database, kind: Kind) -> Run | None:
    """The rule of a kind by the version that the school works by; none for a kind above it."""
    since, newest = kind.rules[-1]
    if since == 1:
        return newest
    version = version_in_force(db)
    return next((run for since, run in reversed(kind.rules) if since <= version), None)


def refused(ctx: CommandContext, kind: int, code: int) -> Ruling:
    """A refusal, the ledger's own included."""
    return Ruling(code, (), Changes.AUDIT, _audited(ctx, kind, int(code), Done((), Changes.NOTHING)))


@cache
def _with_audit(changes: Changes) -> Changes:
    return changes | Changes.AUDIT  # an operation on flags is slow, and there are few


def _audited(ctx: CommandContext, kind: int, code: int, done: Done) -> AuditEntry:
    subject = EMPTIED_LINE if ctx.erased and done.quoted == ctx.index else done.subject
    course, person, count = done.course, done.person, done.count
    return ctx.index, ctx.stamp, ctx.author, kind, code, course, person, count, subject, done.quoted


def foresee(db: Database, kind: int, body: bytes, ctx: CommandContext) -> int:
    """The outcome that a verified command would have as things stand: asked before its file is kept, with no
    tickets and a single voter in the context, so that only tickets are left to judge."""
    db.execute("SAVEPOINT foresight")
    try:
        return apply(db, kind, body, ctx).code
    finally:
        db.execute("ROLLBACK TO foresight")
        db.execute("RELEASE foresight")


def version_in_force(db: Database) -> int:
    """The version of the rules that the school works by."""
    return number(db, "SELECT rules_version FROM school_school")

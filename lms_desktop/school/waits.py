"""Waiting periods, which give staff time to notice and cancel a dangerous change.

A date never ends a wait, because anyone can set a clock. Each storage node counts the days on which it has
run (`node.wait_counter`), and then sends `WaitWitness`. Only machines that had the storage role when the wait
started are witnesses, so the author cannot supply new ones. If only one of several still works, no wait ends
until an administrator removes the others. A provisional administrator cannot, and must repair the school.

See docs/design/keys.md#waiting-periods.
"""

from collections.abc import Callable
from enum import IntEnum
from typing import Final, NamedTuple

from lms_desktop.i18n import N_
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.rules import (
    CommandContext,
    PrincipalKind,
    RuleResult,
    insert,
    register_tables,
    require,
    rule,
)
from lms_desktop.school.schema import Command, Database, Number, Trait

WAIT_DAYS: Final = 30
WAIT_MS: Final = WAIT_DAYS * DAY
REQUIRED_WITNESSES: Final = 2
"""If a wait has only one possible witness, that one is enough."""
WAIT_CHANGES: Final = Changes.SCHOOL | Changes.PEOPLE | Changes.COURSES
"""The areas that the end or cancellation of a wait can change."""


class WaitKind(IntEnum):
    """What is waiting. The values index the audit messages."""

    FREE = 0
    """Freeing the files of a year. The subject is the year's ID."""
    KIT = 1
    """A new recovery kit. The subject is its generation."""
    PROBATION = 2
    """The full powers of an administrator whom the kit appointed. The subject is the person's ID."""
    PILE = 3
    """Erasing deleted scans. The subject is the log index of the deletion."""


class WaitState(IntEnum):
    """A wait leaves RUNNING once, and never changes again."""

    RUNNING = 0
    ENDED = 1
    CANCELLED = 2


class WaitRow(Row):
    """A waiting period.

    Attributes:
        wait: The log index of the command that started it.
        timestamp: When it started, or last restarted.
        start_id: The record ID of the command that did so. Days counted for another start do not count.
    """

    wait: int
    kind: WaitKind
    subject: int
    author: int
    author_name: str
    timestamp: int
    start_id: int
    state: WaitState

    @property
    def not_before(self) -> int:
        """The earliest time at which the wait can end. Holidays postpone the end."""
        return self.timestamp + WAIT_MS


class WaitWitness(Command):
    """A storage node's statement that it has counted a whole waiting period."""

    TRAITS = Trait.BOOKKEEPING

    wait: Number
    start_id: Number


class WaitCancel(Command):
    """Cancel a change during its waiting period. Who may do so depends on its kind."""

    wait: Number


register_tables("""
CREATE TABLE IF NOT EXISTS school_waits (
    wait INTEGER PRIMARY KEY,
    kind INTEGER NOT NULL,
    subject INTEGER NOT NULL,
    author INTEGER NOT NULL,
    timestamp INTEGER NOT NULL,
    start_id INTEGER NOT NULL,
    state INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS school_waits_state ON school_waits (state, kind, subject);
CREATE TABLE IF NOT EXISTS school_wait_witnesses (
    wait INTEGER NOT NULL,
    machine INTEGER NOT NULL,
    has_witnessed INTEGER NOT NULL,
    PRIMARY KEY (wait, machine)
) WITHOUT ROWID;
""")

OnEnd = Callable[[Database, WaitRow, CommandContext], object]
OnCancel = Callable[[Database, WaitRow], object]
MayCancel = Callable[[Database, WaitRow, int], bool]


class _Hooks(NamedTuple):
    on_end: OnEnd | None = None
    on_cancel: OnCancel | None = None
    may_cancel: MayCancel | None = None


_HOOKS: Final = dict.fromkeys(WaitKind, _Hooks())


def register_wait_kind(
    kind: WaitKind,
    on_end: OnEnd | None = None,
    on_cancel: OnCancel | None = None,
    may_cancel: MayCancel | None = None,
) -> None:
    """Register what happens when a wait ends or is cancelled. Neither function may reject the command.

    `may_cancel` receives a person's ID. Without it, nobody can send `WaitCancel` for this kind.
    """
    _HOOKS[kind] = _Hooks(on_end, on_cancel, may_cancel)


def _may_cancel(db: Database, wait: WaitRow, person: int) -> bool:
    may_cancel = _HOOKS[wait.kind].may_cancel
    return may_cancel is not None and may_cancel(db, wait, person)


def _select(db: Database, condition: str, *values: int) -> list[WaitRow]:
    sql = f"""SELECT w.*, coalesce(p.name, '') AS author_name FROM school_waits w
        LEFT JOIN school_people p ON p.person = w.author WHERE {condition} ORDER BY w.wait"""
    return fetch_rows(WaitRow, db.execute(sql, values))


@query
def list_waits(db: Database) -> list[WaitRow]:
    """Return the running waits, oldest first."""
    return _select(db, "w.state = ?", WaitState.RUNNING)


@query
def list_cancellable_waits(db: Database, person: int) -> list[WaitRow]:
    """Return the running waits that a person may cancel."""
    return [wait for wait in list_waits(db) if _may_cancel(db, wait, person)]


def ended_waits(db: Database, kind: WaitKind) -> list[WaitRow]:
    """Return the waits of one kind that have run their full time."""
    return _select(db, "w.state = ? AND w.kind = ?", WaitState.ENDED, kind)


def running_wait(db: Database, kind: WaitKind, subject: int) -> WaitRow | None:
    """Return a subject's running wait, or None."""
    waits = _select(db, "w.state = ? AND w.kind = ? AND w.subject = ?", WaitState.RUNNING, kind, subject)
    return waits[0] if waits else None


def start_wait(db: Database, kind: WaitKind, subject: int, ctx: CommandContext) -> int:
    """Start a wait and return its ID, which is `ctx.index`. Any running wait of the subject is cancelled.

    The command must report `Changes.SCHOOL`, so that open windows show the wait.
    """
    if earlier := running_wait(db, kind, subject):
        cancel_wait(db, earlier.wait)
    insert(
        db,
        "school_waits",
        wait=ctx.index,
        kind=kind,
        subject=subject,
        author=ctx.author,
        timestamp=ctx.timestamp,
        start_id=ctx.record_id,
        state=WaitState.RUNNING,
    )
    _choose_witnesses(db, ctx.index)
    return ctx.index


def _choose_witnesses(db: Database, wait_id: int) -> None:
    db.execute("DELETE FROM school_wait_witnesses WHERE wait = ?", (wait_id,))
    sql = "INSERT INTO school_wait_witnesses SELECT ?, machine, 0 FROM school_machines WHERE storage_node"
    db.execute(sql, (wait_id,))


def _restart(db: Database, wait_id: int, ctx: CommandContext) -> None:
    sql = "UPDATE school_waits SET timestamp = ?, start_id = ? WHERE wait = ?"
    db.execute(sql, (ctx.timestamp, ctx.record_id, wait_id))
    _choose_witnesses(db, wait_id)


def _stop(db: Database, wait_id: int, state: WaitState) -> None:
    db.execute("UPDATE school_waits SET state = ? WHERE wait = ?", (state, wait_id))
    db.execute("DELETE FROM school_wait_witnesses WHERE wait = ?", (wait_id,))


def _if_running(db: Database, wait_id: int) -> list[WaitRow]:
    return _select(db, "w.wait = ? AND w.state = ?", wait_id, WaitState.RUNNING)


def cancel_wait(db: Database, wait_id: int) -> None:
    """Cancel a wait, if it is still running."""
    for wait in _if_running(db, wait_id):
        _stop(db, wait_id, WaitState.CANCELLED)
        if on_cancel := _HOOKS[wait.kind].on_cancel:
            on_cancel(db, wait)


def cancel_waits_by(db: Database, author: int) -> Changes:
    """Cancel the changes that a person started, because a thief may have had their key."""
    waits = [wait for wait in list_waits(db) if wait.author == author]
    for wait in waits:
        cancel_wait(db, wait.wait)
    return WAIT_CHANGES if waits else Changes.NOTHING


def restart_waits(db: Database, ctx: CommandContext) -> None:
    """Cancel the running waits after a disaster recovery, which may have lost their cancellations.

    Those of a new kit or administrator start again from zero instead, because the school may have no other.
    """
    for wait in list_waits(db):
        if wait.kind in (WaitKind.KIT, WaitKind.PROBATION):
            _restart(db, wait.wait, ctx)
        else:
            cancel_wait(db, wait.wait)


def remove_witness(db: Database, machine: int, ctx: CommandContext) -> Changes:
    """Stop relying on a machine that has lost the storage role.

    A wait that only this machine delayed ends. One that has no witness left starts again from zero.
    """
    if not db.execute("DELETE FROM school_wait_witnesses WHERE machine = ?", (machine,)).rowcount:
        return Changes.NOTHING
    for wait in list_waits(db):
        _settle(db, wait, ctx)
    return WAIT_CHANGES


def _settle(db: Database, wait: WaitRow, ctx: CommandContext) -> bool:
    """End or restart a running wait if its witnesses call for that. Return whether it has ended."""
    sql = "SELECT count(*), sum(has_witnessed) FROM school_wait_witnesses WHERE wait = ?"
    possible, witnessed = db.execute(sql, (wait.wait,)).fetchone()
    if not possible:
        _restart(db, wait.wait, ctx)
        return False
    if witnessed < min(REQUIRED_WITNESSES, possible):
        return False
    _stop(db, wait.wait, WaitState.ENDED)
    if on_end := _HOOKS[wait.kind].on_end:
        on_end(db, wait, ctx)
    return True


def awaited_witnesses(db: Database, wait_id: int) -> list[int]:
    """Return the IDs of the machines whose `WaitWitness` a wait would accept now."""
    sql = "SELECT machine FROM school_wait_witnesses WHERE wait = ? AND NOT has_witnessed ORDER BY machine"
    return [machine for (machine,) in db.execute(sql, (wait_id,))]


def _require_running(db: Database, wait_id: int) -> WaitRow:
    waits = _if_running(db, wait_id)
    require(waits, Outcome.WAIT_OVER)
    return waits[0]


@rule(
    WaitWitness,
    900,
    N_("{who} tried to confirm the end of a waiting period."),
    N_("{who} confirmed the end of the waiting period for freeing a year's files."),
    N_("{who} confirmed the end of the waiting period for a new recovery kit."),
    N_("{who} confirmed the end of the waiting period for a new administrator."),
    N_("{who} confirmed the end of the waiting period for erasing deleted scans."),
    signers=(PrincipalKind.MACHINE,),
)
def _apply_wait_witness(db: Database, command: WaitWitness, ctx: CommandContext) -> RuleResult:
    sql = "SELECT 1 FROM school_waits WHERE wait = ? AND state = ?"
    if db.execute(sql, (command.wait, WaitState.ENDED)).fetchone():
        # A room's computers finish counting together, so a third witness is routine.
        return RuleResult((), Changes.NOTHING, audited=False)
    wait = _require_running(db, command.wait)
    require(command.start_id == wait.start_id, Outcome.WAIT_OVER)
    require(ctx.author in awaited_witnesses(db, wait.wait), Outcome.WRONG_AUTHOR)
    sql = "UPDATE school_wait_witnesses SET has_witnessed = 1 WHERE wait = ? AND machine = ?"
    db.execute(sql, (wait.wait, ctx.author))
    has_ended = _settle(db, wait, ctx)
    return RuleResult((wait.wait, has_ended), WAIT_CHANGES, count=int(wait.kind))


@rule(
    WaitCancel,
    901,
    N_("{who} tried to cancel a change during its waiting period."),
    N_("{who} cancelled the freeing of a year's files."),
    N_("{who} cancelled a new recovery kit."),
    N_("{who} cancelled the waiting period of a new administrator."),
    N_("{who} cancelled the erasure of deleted scans."),
)
def _apply_wait_cancel(db: Database, command: WaitCancel, ctx: CommandContext) -> RuleResult:
    wait = _require_running(db, command.wait)
    require(_may_cancel(db, wait, ctx.author), Outcome.NOT_ADMINISTRATOR)
    cancel_wait(db, wait.wait)
    return RuleResult((wait.wait,), WAIT_CHANGES, count=int(wait.kind))

"""The ledger: the state machine that the host drives with committed entries.

For each entry, in order: the head chain is checked; a command is taken apart, its author looked up, its
signature checked, its place in its lane judged, its tickets checked, its body decoded; then the school's
rules apply it. The outcome, the verdict digest and the applied index go into the tables in the host's
transaction, which this module never begins or ends. All of it is a function of the entries alone, so that
every replica comes to the same tables.

A committed command that is wrong is a recorded no-op: it never stops a node. What does stop one: an entry
that does not continue the head chain (its bytes were altered on this disk), a genesis of another school, a
restart that no administrator signed, or rules newer than this program. Then `halted` says why, and nothing
more is applied.
"""

import contextlib
import logging
import sqlite3
from collections.abc import Sequence
from typing import Final

from lms_desktop.node.ledger import clock, tables
from lms_desktop.node.ledger.erasing import ErasableLog, Past, Proofs
from lms_desktop.node.ledger.lanes import EntryOutcome as EntryOutcome
from lms_desktop.node.ledger.lanes import Settled
from lms_desktop.node.ledger.signatures import NO_PLACE, Checked, valid_times
from lms_desktop.node.ledger.view import FIRST_EPOCH, LedgerView
from lms_desktop.protocol.consensus import Configuration, Entry, EntryType, Server, decode_configuration
from lms_desktop.protocol.peers import FOUNDED
from lms_desktop.school import rulebook, school
from lms_desktop.school.ledger import Purge
from lms_desktop.school.outcomes import NOT_CONSUMED, Changes
from lms_desktop.school.outcomes import Outcome as Code
from lms_desktop.school.rulebook import PrincipalKind, Ruling, is_erasable
from lms_desktop.school.schema import CommandError
from lms_desktop.school.school import SchoolRestart, read_restart
from lms_desktop.trust.envelope import (
    COMMAND,
    ZERO,
    Envelope,
    Erased,
    effects_hash,
    entry_head,
    next_digest,
    payload_hash,
)
from lms_desktop.trust.genesis import FIRST_MACHINE, Genesis, GenesisError
from lms_desktop.trust.wire import WireError

_FAULTS: Final = (
    ArithmeticError,
    AssertionError,
    AttributeError,
    LookupError,
    TypeError,
    ValueError,
    sqlite3.IntegrityError,
    sqlite3.InterfaceError,
)  # a program's own mistakes; a full disk and the like are the host's to handle
_NO_EFFECTS: Final = effects_hash(())
_RESTART: Final = int(
    EntryType.RESTART
)  # numbers: to look up a member, or add flags, costs more than it seems
_SIGNED: Final = frozenset((COMMAND, _RESTART))
_MACHINES: Final = int(Changes.MACHINES)
_PRINCIPALS: Final = _MACHINES | int(Changes.PEOPLE)
_log = logging.getLogger(__name__)


class _RulesFault(Exception):
    """The rules failed on a command by a mistake of their own; the batch is undone."""


class Ledger(LedgerView):
    """The school's state on one connection, whose transactions are the host's.

    Tables that another version made are emptied at once: `applied` is 0, and the host applies its log
    again. `pinned` is the school that this machine belongs to, None where it may found one. `log` is where
    the entries lie that are applied: what a purge erases is erased there, in the same transaction.

    As of the entry that was applied last: `applied`, `head`, `digest`, `stamp` (ms UTC), `voters`,
    `genesis`, and `cluster_id`, which is the pinned one until there is a genesis. `halted` says in words
    for IT why nothing more is applied, None while all is well; `outdated` that an update of the program mends
    it. `waits_for` is the entry without its content before which it waits for a purge, or for the entry
    whole. `machines_version` rises when `machines` or `token_curve_keys` may answer anew.
    """

    def __init__(self, db: sqlite3.Connection, log: ErasableLog, *, pinned: bytes | None = None) -> None:
        super().__init__(db, pinned)
        self._log = log
        self._pinned = pinned
        self.head = self.digest = ZERO
        self.voters: tuple[int, ...] = ()
        self.genesis: Genesis | None = None
        self._past: Past | None = None
        self.waits_for: int | None = None
        self._proofs = Proofs(log, self._may_order)
        self.began = FOUNDED
        if tables.are_current(db):
            self.reload()
        else:
            self.rebuild()
        if school.lacks_version(db):
            self._halt_outdated(self.applied + 1)

    def close(self) -> None:
        """End the helper thread."""
        self._signatures.close()

    # --- what the host drives ----------------------------------------------------------------------------

    def entry_head(
        self, head: bytes, index: int, term: int, entry_type: int, stamp: int, payload: bytes
    ) -> bytes:
        """`entry_head`, which keeps what it took apart: `prepare` and `apply` go on with it."""
        if entry_type != COMMAND:
            return entry_head(head, index, term, entry_type, stamp, payload)
        return self._signatures.take_apart(payload).head_after(head, index, term, stamp)

    def payload_hash(self, entry_type: int, payload: bytes) -> bytes:
        """`payload_hash`, of what was taken apart."""
        if entry_type != COMMAND:
            return payload_hash(entry_type, payload)
        return self._signatures.take_apart(payload).payload_hash

    def prepare(self, entries: Sequence[Entry]) -> None:
        """Start checking the signatures of entries that are about to be fsynced; returns at once."""
        if self.cluster_id is not None:
            commands = (entry.payload for entry in entries if entry.type == COMMAND)
            self._signatures.prepare(self.cluster_id, commands)

    def apply(self, entries: Sequence[Entry]) -> Sequence[EntryOutcome]:
        """Apply committed entries in order, in the open transaction; returns what became of each.

        Entries at or below `applied` are skipped. Returns fewer when the node has to stop: `halted` says
        why, or to wait before `waits_for`. Raises sqlite3.OperationalError (a full disk), having undone the
        whole call.
        """
        self.waits_for = None
        if self.halted is not None or not entries:
            return ()
        if self._stored_applied() != self.applied:
            self.reload()  # the host rolled its transaction back
        try:
            results = self._apply_all(entries, guarded=False)
        except _RulesFault:  # rare: so only then each command pays for a savepoint of its own
            results = self._apply_all(entries, guarded=True)
        return results

    def reload(self) -> None:
        """Read the state again from the tables, after a rollback."""
        self._lanes.forget()
        self._authors.forget()
        self.machines_version += 1
        row = self._db.execute("SELECT applied, head, digest, stamp, genesis FROM ledger_state").fetchone()
        self.applied, self.head, self.digest, self.stamp, genesis = row
        self._belong_to(None if genesis is None else Genesis.parse(genesis))
        self.voters = self.voters_at(self.applied)
        last = self._db.execute(
            "SELECT epoch, position FROM school_epochs ORDER BY epoch DESC LIMIT 1"
        ).fetchone()
        self.epoch, position = last or (FIRST_EPOCH, 1)
        self.began = FOUNDED
        if self.epoch > FIRST_EPOCH:
            self.began = self._lanes.recorded(position).envelope_hash[: len(FOUNDED)]

    def pin(self, cluster_id: bytes) -> None:
        """This machine has joined that school: its ledger takes no other's entries."""
        self._pinned = cluster_id
        self.reload()

    def rebuild(self) -> None:
        """Empty all tables but the log: the host then applies the entries again from the first."""
        tables.drop(self._db)
        tables.create(self._db)
        self.halted, self.outdated = None, False
        self.reload()

    def halt_altered(self, index: int) -> str:
        """Stop applying because this stored entry breaks the head chain; returns what to tell IT."""
        return self._halt(
            index,
            f"Entry {index} of this machine's ledger was altered on its disk. This machine applies nothing"
            " more; the others go on. Check its disk, then let it join again.",
        )

    def configuration_of(self, entry: Entry) -> Configuration:
        """The first of the school or an epoch: one machine. Raises GenesisError, RestartError."""
        if entry.type == EntryType.RESTART:
            command = read_restart(entry.payload)
            return Configuration.of([Server(command.machine, command.facts.incarnation)])
        genesis = self._read_genesis(entry)
        return Configuration.of([Server(FIRST_MACHINE, genesis.machine.incarnation)])

    # --- one entry ---------------------------------------------------------------------------------------

    def _apply_all(self, entries: Sequence[Entry], *, guarded: bool) -> list[EntryOutcome]:
        """Apply what is not applied yet, all or nothing. Raises _RulesFault unless `guarded`."""
        before = self.applied
        results: list[EntryOutcome] = []
        self._db.execute("SAVEPOINT ledger_batch")
        try:
            for entry in entries:
                if entry.index <= self.applied:
                    continue
                result = self._apply_entry(entry, guarded)
                if result is None:
                    break
                results.append(result)
                changes = int(result.changes)
                if changes & _PRINCIPALS:
                    self._authors.forget()
                if changes & _MACHINES:
                    self.machines_version += 1
            self._lanes.write()
            if self.applied != before:
                self._db.execute(
                    "UPDATE ledger_state SET applied = ?, head = ?, digest = ?, stamp = ?",
                    (self.applied, self.head, self.digest, self.stamp),
                )
            self._db.execute("RELEASE ledger_batch")
        except _RulesFault:
            self._db.execute("ROLLBACK TO ledger_batch")
            self._db.execute("RELEASE ledger_batch")
            self.reload()
            raise
        except BaseException:
            with contextlib.suppress(sqlite3.OperationalError):  # a full disk may have undone it already
                self._db.execute("ROLLBACK TO ledger_batch")
                self._db.execute("RELEASE ledger_batch")
            self._lanes.forget()
            self._authors.forget()
            self.applied = -1  # read again at the next call
            raise
        return results

    def _apply_entry(self, entry: Entry, guarded: bool) -> EntryOutcome | None:
        """Apply one entry; None when the node has to stop before it."""
        if entry.index != self.applied + 1:
            raise ValueError(f"entry {entry.index} does not follow {self.applied}")
        checked: Checked | None = None
        if entry.type in _SIGNED and self.cluster_id is not None:
            checked = self._signatures.take(entry.payload)
        if checked is not None and entry.type == COMMAND:
            head = checked.head_after(self.head, entry.index, entry.term, entry.stamp)
        else:
            head = entry_head(self.head, entry.index, entry.term, entry.type, entry.stamp, entry.payload)
        if head != entry.head:
            self.halt_altered(entry.index)
            return None
        if entry.stamp > self.stamp:
            self.stamp = entry.stamp
        if entry.index == 1:
            result = self._apply_genesis(entry)
        elif checked is not None:
            result = self._apply_command(entry, checked, guarded)
        else:
            result = self._apply_other(entry)
        if entry.type == _RESTART and result is not None:
            result = self._begin_epoch(entry, result)
        if result is None:
            return None
        self.applied, self.head = entry.index, head
        return result

    def _apply_genesis(self, entry: Entry) -> EntryOutcome | None:
        try:
            genesis = self._read_genesis(entry)
            school.found(self._db, genesis, entry.stamp)
        except (GenesisError, CommandError) as error:
            self._halt(entry.index, str(error))
            return None
        self._db.execute("UPDATE ledger_state SET genesis = ?", (genesis.raw,))
        self._belong_to(genesis)
        self._set_voters(1, (FIRST_MACHINE,))
        return self._record(entry, Ruling(Code.ACCEPTED, changes=Changes.PEOPLE | Changes.MACHINES))

    def _read_genesis(self, entry: Entry) -> Genesis:
        if entry.type != EntryType.GENESIS or entry.index != 1:
            raise GenesisError("This ledger does not start with a school's genesis.")
        genesis = Genesis.parse(entry.payload)
        if self.cluster_id not in (None, genesis.cluster_id):
            raise GenesisError("This ledger is of another school than this machine.")
        return genesis

    def _begin_epoch(self, entry: Entry, result: EntryOutcome) -> EntryOutcome | None:
        """Its machine votes alone from here on. A refused restart stops the node: Raft took it already."""
        if result.kind != SchoolRestart.KIND or result.code:
            text = "The school was restarted without an administrator's signed order: keep this data folder."
            self._halt(entry.index, text)
            return None
        command = read_restart(entry.payload)
        self.epoch, self.began = command.epoch, result.envelope_hash[: len(FOUNDED)]
        self._set_voters(entry.index, (command.machine,))
        return result

    def _apply_other(self, entry: Entry) -> EntryOutcome:
        """An entry of Raft's own: a change of the voters, or nothing."""
        if entry.type == EntryType.NOOP:
            return self._record(entry, Ruling(Code.ACCEPTED))
        if entry.type == EntryType.CLOCK:
            self._lanes.write()
            self.stamp = clock.put_right(self._db, entry, self.stamp)
            return self._record(entry, Ruling(Code.ACCEPTED, changes=~Changes.NOTHING))
        if entry.type != EntryType.CONFIG:
            return self._record(entry, Ruling(Code.MALFORMED))
        try:
            configuration, _ = decode_configuration(entry.payload)
        except WireError:
            return self._record(entry, Ruling(Code.MALFORMED))
        self._set_voters(entry.index, tuple(server.machine for server in configuration.voters))
        return self._record(entry, Ruling(Code.ACCEPTED, changes=Changes.MACHINES))

    def _apply_command(self, entry: Entry, checked: Checked, guarded: bool) -> EntryOutcome | None:
        envelope = checked.envelope
        if envelope is None:
            if checked.erased is not None:
                if not self._is_purged(entry, checked.erased):
                    self.waits_for = entry.index
                    return None
                return self._apply_erased(entry, checked, checked.erased)
            return self._refuse(entry, checked, Code.MALFORMED)
        author = self._authors.find(envelope.author)
        if author is None or author.public is None:
            return self._refuse(entry, checked, Code.UNKNOWN_AUTHOR)
        cluster_id = self._school()
        if not self._signatures.is_signed(cluster_id, checked, author.public):
            return self._refuse(entry, checked, Code.BAD_SIGNATURE)
        judged = self._lanes.judge(envelope, checked.envelope_hash)
        if isinstance(judged, Settled):
            self._lanes.repeat(entry.index, judged.index)
            return self._record(entry, Ruling(judged.code), checked)
        if judged is not None:
            return self._refuse(entry, checked, judged)
        context = rulebook.CommandContext(
            entry.index,
            self.stamp,
            envelope.author,
            envelope.lane,
            envelope.seq,
            cluster_id,
            valid_times(self._db, cluster_id, checked.envelope_hash, checked.tickets)
            if checked.tickets
            else (),
            len(self.voters),
            author,
            self._past,
        )
        if not guarded:
            return self._apply_rules(entry, checked, envelope, context)
        return self._apply_guarded(entry, checked, envelope, context)

    def _apply_rules(
        self, entry: Entry, checked: Checked, envelope: Envelope, context: rulebook.CommandContext
    ) -> EntryOutcome | None:
        """Apply a command whose signature and place are right. Raises _RulesFault."""
        try:
            if (envelope.kind == SchoolRestart.KIND) != (entry.type == _RESTART):
                verdict = rulebook.refused(context, envelope.kind, Code.INVALID)
                return self._settle(entry, checked, envelope, verdict)
            if school.needs_newer(self._db, envelope.kind, envelope.body, context):
                self._halt_outdated(entry.index)
                return None
            verdict = rulebook.apply(self._db, envelope.kind, envelope.body, context)
        except _FAULTS as error:
            raise _RulesFault from error
        return self._settle(entry, checked, envelope, verdict)

    def _apply_guarded(
        self, entry: Entry, checked: Checked, envelope: Envelope, context: rulebook.CommandContext
    ) -> EntryOutcome | None:
        """`_apply_rules`, but a fault of the rules, the same on every replica, is a recorded no-op."""
        self._db.execute("SAVEPOINT ledger_command")
        try:
            return self._apply_rules(entry, checked, envelope, context)
        except _RulesFault as fault:
            _log.error("the rules failed at entry %d, kind %d", entry.index, envelope.kind, exc_info=fault)
            self._db.execute("ROLLBACK TO ledger_command")
            verdict = rulebook.refused(context, envelope.kind, Code.INVALID)
            return self._settle(entry, checked, envelope, verdict)
        finally:
            self._db.execute("RELEASE ledger_command")

    def _settle(self, entry: Entry, checked: Checked, envelope: Envelope, verdict: Ruling) -> EntryOutcome:
        """Record the verdict, give the command its place, and erase what a purge names."""
        effects = effects_hash(verdict.effects, envelope.signature)
        if envelope.kind == Purge.KIND and not verdict.code:
            self._erase(entry.index)
        return self._record(entry, verdict, checked, effects, takes_place=True)

    def _erase(self, purge: int) -> None:
        """Erase in the log what the purge at this index erased in the tables."""
        rows = self._db.execute("SELECT position FROM school_erased WHERE purge = ?", (purge,)).fetchall()
        if self._past is not None:
            self._past.carry_out(position for (position,) in rows)
        self._db.executemany("DELETE FROM ledger_unproven WHERE idx = ?", rows)

    @property
    def looks_ahead(self) -> bool:
        """Whether more of the log may have what `waits_for` needs: apply again at once."""
        return self._proofs.looking

    def _is_purged(self, entry: Entry, erased: Erased) -> bool:
        """Whether this can have been erased: the kind has content, and a decided purge is at hand."""
        return is_erasable(erased.kind) and self._proofs.has(entry.index, erased.envelope_hash)

    def _may_order(self, purge: Envelope) -> bool:
        """Whether a person may have signed it; who is not known here yet may be one by then."""
        author = self._authors.find(purge.author)
        return author is None or author.kind is PrincipalKind.PERSON

    def _apply_erased(self, entry: Entry, checked: Checked, erased: Erased) -> EntryOutcome | None:
        """Do again what a command did whose content was erased since. None where what is left of it does not
        do that: it was altered."""
        self._db.execute("SAVEPOINT ledger_command")
        try:
            self._db.execute("INSERT INTO ledger_unproven VALUES (?)", (entry.index,))
            judged = None if erased.code in NOT_CONSUMED else self._lanes.judge(erased, erased.envelope_hash)
            if isinstance(judged, Settled):
                self._lanes.repeat(entry.index, judged.index)
                verdict = Ruling(judged.code)
            elif judged is not None:
                verdict = Ruling(judged)
            else:
                verdict = self._judge_erased(entry, erased)
            if verdict.code != erased.code:
                self._db.execute("ROLLBACK TO ledger_command")
                self.halt_altered(entry.index)
                return None
        finally:
            self._db.execute("RELEASE ledger_command")
        return self._record(entry, verdict, checked, erased.effects, takes_place=judged is None)

    def _judge_erased(self, entry: Entry, erased: Erased) -> Ruling:
        """The verdict on what is left of a command at its place; `effects` are not known any more."""
        kind = erased.kind
        body, times = (erased.residue.body, erased.residue.tickets) if erased.residue else (b"", ())
        context = rulebook.CommandContext(
            entry.index,
            self.stamp,
            erased.author,
            erased.lane,
            erased.seq,
            self._school(),
            times,
            len(self.voters),
            log=self._past,
            erased=True,
        )
        if erased.code == Code.SEQ_GAP:
            return Ruling(erased.code)
        if erased.code != Code.ACCEPTED:
            return rulebook.refused(context, kind, erased.code)
        try:
            return rulebook.apply(self._db, kind, body, context)
        except _FAULTS:
            _log.exception("what is left of entry %d, kind %d, breaks the rules", entry.index, kind)
            return Ruling(Code.INVALID)

    def _refuse(self, entry: Entry, checked: Checked, code: Code) -> EntryOutcome:
        """A no-op that takes no place. What comes again by itself is not worth the audit's attention."""
        verdict = Ruling(code)
        if code is not Code.SEQ_GAP:
            author, lane, seq, kind = checked.place
            context = rulebook.CommandContext(entry.index, self.stamp, author, lane, seq, self._school())
            verdict = rulebook.refused(context, kind, code)
        return self._record(entry, verdict, checked)

    def _record(
        self,
        entry: Entry,
        verdict: Ruling,
        checked: Checked | None = None,
        hash_of_effects: bytes = _NO_EFFECTS,
        *,
        takes_place: bool = False,
    ) -> EntryOutcome:
        """Write the outcome and go on with the verdict digest. A command at the next place of its lane takes
        it, if the outcome is final."""
        code = verdict.code
        self.digest = next_digest(self.digest, entry.index, code, hash_of_effects)
        place, hash_of_envelope = NO_PLACE, b""
        if checked is not None:
            place, hash_of_envelope = checked.place, checked.envelope_hash
        final = code not in NOT_CONSUMED
        taken = place if takes_place and final else None
        self._lanes.record(entry, verdict, hash_of_effects, self.digest, hash_of_envelope, taken)
        return EntryOutcome(entry.index, entry.type, *place, code, final, verdict.changes, hash_of_envelope)

    # --- the tables --------------------------------------------------------------------------------------

    def _belong_to(self, genesis: Genesis | None) -> None:
        self.genesis = genesis
        self.cluster_id = self._pinned if genesis is None else genesis.cluster_id
        self._past = None
        if self.cluster_id is not None:
            self._past = Past(self._db, self._log, self._lanes, self.cluster_id, self.voters_since)

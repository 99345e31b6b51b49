"""Who signed: commands by their authors, tickets by the machines that keep files.

Signatures of commands are checked on a helper thread while the log is being fsynced ("shadow verification").

A command's payload is taken apart and hashed once, when the head chain first needs its hash; then the helper
checks the signature with the key that the author was last seen to have. libsodium runs without the
interpreter's lock, and so does the fsync. The ledger asks for the result when the entry is applied, and
checks again by itself when the author turns out to have another key at that index: what is remembered here is
only ever a hint.
"""

import contextlib
import logging
import os
import sqlite3
import sys
import threading
from collections.abc import Iterable, Sequence
from queue import SimpleQueue
from typing import Final

from lms_desktop.node.ledger import roster
from lms_desktop.school import limits, rulebook
from lms_desktop.trust.envelope import (
    COMMAND,
    Envelope,
    Erased,
    Place,
    command_hash,
    envelope_hash,
    next_head,
    payload_hash,
    place_of,
    split_payload,
    tickets_hash,
)
from lms_desktop.trust.receipts import Ticket
from lms_desktop.trust.wire import WireError

MAX_WAITING: Final = 4096  # payloads whose result nobody has asked for yet
MAX_WAITING_BYTES: Final = 16 << 20  # of them together: what is refused on arrival is never asked for
MAX_KEYS: Final = 8192
JOB: Final = 32  # payloads for which the helper holds one lock: who waits for one waits for 2 ms at most
MAX_AUTHORS: Final = 4096
_log = logging.getLogger(__name__)

NO_PLACE: Final[Place] = (0, b"", 0, 0)


class Checked:
    """A command's payload taken apart; `envelope` is None for bytes that are no whole command,
    `erased` what is left of an erased one.

    `place` is as claimed, and `NO_PLACE` for what is no command. `tried` is the key that was tried last
    (empty: none) and whether the signature is its. The helper holds `busy` while it checks; that is None
    before the payload is prepared.
    """

    __slots__ = (
        "_follows",
        "_head",
        "busy",
        "envelope",
        "envelope_hash",
        "erased",
        "payload_hash",
        "place",
        "tickets",
        "tried",
    )

    def __init__(self, payload: bytes) -> None:
        self.tried = b"", False
        self.busy: threading.Lock | None = None
        self._follows: tuple[bytes, int, int, int] | None = None
        self.envelope: Envelope | None
        self.erased: Erased | None = None
        try:
            raw, self.tickets = split_payload(payload)
            envelope = self.envelope = Envelope.parse(raw)
        except WireError:
            erased = self.erased = Erased.parse(payload)
            self.envelope, self.tickets = None, ()
            self.envelope_hash = erased.envelope_hash if erased is not None else b""
            self.place = place_of(erased) if erased is not None else NO_PLACE
            self.payload_hash = payload_hash(COMMAND, payload)
            return
        self.envelope_hash = envelope_hash(raw)
        self.place = place_of(envelope)
        self.payload_hash = command_hash(self.place, self.envelope_hash, tickets_hash(self.tickets))

    def head_after(self, head: bytes, index: int, term: int, stamp: int) -> bytes:
        """`next_head` of an entry with this payload, which is asked for as it comes and as it is applied."""
        place = head, index, term, stamp
        if place != self._follows:
            self._follows = place
            self._head = next_head(head, index, term, COMMAND, stamp, self.payload_hash)
        return self._head

    def try_key(self, cluster_id: bytes, key: bytes) -> None:
        """Find out whether the holder of this key signed it; not while the helper does."""
        self.tried = key, self.envelope is not None and self.envelope.verify(cluster_id, key)


_Job = tuple[bytes, list[tuple[Checked, bytes]], threading.Lock]


class SignatureChecker:
    """Owned by the ledger. All but the helper's own work is called from one thread only."""

    def __init__(self) -> None:
        self._kept: dict[bytes, Checked] = {}
        self._bytes = 0
        self._keys: dict[int, bytes] = {}
        self._jobs: SimpleQueue[_Job | None] = SimpleQueue()
        self._thread = threading.Thread(target=self._help, name="signatures", daemon=True)
        self._thread.start()

    def close(self) -> None:
        """End the thread; what it was given is finished first."""
        self._jobs.put(None)
        self._thread.join()

    def learn(self, author: int, key: bytes) -> None:
        """Remember the key with which to try this author's next signatures."""
        if self._keys.get(author) != key:
            if len(self._keys) >= MAX_KEYS:
                self._keys.clear()
            self._keys[author] = key

    def take_apart(self, payload: bytes) -> Checked:
        """The payload taken apart, now or before; it will be asked for again by `prepare` and `result`."""
        checked = self._kept.get(payload)
        if checked is None:
            if len(self._kept) >= MAX_WAITING or self._bytes >= MAX_WAITING_BYTES:
                self._make_room()
            checked = self._kept[payload] = Checked(payload)
            self._bytes += len(payload)
        return checked

    def _make_room(self) -> None:
        """Forget what came early, so that it takes no place of what is prepared; and that too, where most of
        it is never asked for."""
        due = {payload: checked for payload, checked in self._kept.items() if checked.busy is not None}
        size = sum(map(len, due))
        if 2 * len(due) > MAX_WAITING or 2 * size > MAX_WAITING_BYTES:
            due, size = {}, 0
        self._kept, self._bytes = due, size

    def prepare(self, cluster_id: bytes, payloads: Iterable[bytes]) -> None:
        """Start checking these payloads; returns at once."""
        batch: list[tuple[Checked, bytes]] = []
        busy = threading.Lock()
        for payload in payloads:
            checked = self.take_apart(payload)
            if checked.busy is not None:
                continue
            checked.busy = busy
            key = self._keys.get(checked.place[0], b"")
            if key != checked.tried[0]:  # none is known, or it was tried on arrival
                batch.append((checked, key))
                if len(batch) == JOB:
                    self._give(cluster_id, batch, busy)
                    batch, busy = [], threading.Lock()
        if batch:
            self._give(cluster_id, batch, busy)

    def _give(self, cluster_id: bytes, batch: list[tuple[Checked, bytes]], busy: threading.Lock) -> None:
        busy.acquire()
        self._jobs.put((cluster_id, batch, busy))

    def take(self, payload: bytes) -> Checked:
        """The payload taken apart, which is asked for no more."""
        checked = self._kept.pop(payload, None)
        if checked is None:
            return Checked(payload)
        self._bytes -= len(payload)
        return checked

    def is_signed(self, cluster_id: bytes, checked: Checked, public: bytes) -> bool:
        """Whether the author, who has this key now, signed it. Waits for the helper where it is at it; checks
        here and now where that tried another key."""
        key, signed = checked.tried
        if key == public:
            return signed
        if checked.busy is not None:
            with checked.busy:
                pass
        if checked.tried[0] != public:
            self.learn(checked.place[0], public)
            checked.try_key(cluster_id, public)
        return checked.tried[1]

    def _help(self) -> None:
        if sys.platform == "linux":  # woken after each signature, it would else push the node's loop aside
            with contextlib.suppress(OSError):
                os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
        while (job := self._jobs.get()) is not None:
            cluster_id, batch, busy = job
            try:
                for checked, key in batch:
                    checked.try_key(cluster_id, key)
            except Exception:  # the ledger tries what is left itself, and stops where that fails too
                _log.exception("a batch of signatures could not be checked")
            finally:
                busy.release()


class Authors:
    """Principals, kept in memory until a command may have changed one."""

    def __init__(self, db: sqlite3.Connection, signatures: SignatureChecker) -> None:
        self._db = db
        self._signatures = signatures
        self._kept: dict[int, rulebook.Principal] = {}

    def forget(self) -> None:
        """The tables are not what they were."""
        self._kept.clear()

    def find(self, number: int) -> rulebook.Principal | None:
        """The principal of a number, None if there is none."""
        principal = self._kept.get(number)
        if principal is None:
            principal = rulebook.principal(self._db, number)
            if principal is not None:
                if len(self._kept) >= MAX_AUTHORS:
                    self._kept.clear()
                self._kept[number] = principal
        return principal

    def signed(self, cluster_id: bytes, envelope: Envelope) -> bool:
        """Whether the author's present key signed this, for this school."""
        author = self.find(envelope.author)
        public = author.public if author is not None else None
        return public is not None and envelope.verify(cluster_id, public)

    def signed_command(self, cluster_id: bytes, payload: bytes) -> bool:
        """Whether this is a command that its author's present key signed, which is not checked again when it
        is applied."""
        checked = self._signatures.take_apart(payload)
        author = self.find(checked.place[0])
        if author is None or author.public is None:
            return False
        return self._signatures.is_signed(cluster_id, checked, author.public)


def valid_times(
    db: sqlite3.Connection, cluster_id: bytes, hash_of_envelope: bytes, tickets: Sequence[bytes]
) -> tuple[tuple[int, int], ...]:
    """Return (machine, earliest time in ms UTC) of each machine that gave a valid ticket, by machine."""
    times: dict[int, int] = {}
    for raw in tickets:
        ticket = _valid(db, cluster_id, hash_of_envelope, raw)
        if ticket is not None:
            times[ticket.keeper] = min(ticket.time, times.get(ticket.keeper, ticket.time))
    return tuple(sorted(times.items()))


def _valid(db: sqlite3.Connection, cluster_id: bytes, hash_of_envelope: bytes, raw: bytes) -> Ticket | None:
    try:
        ticket = Ticket.parse(raw)
    except WireError:
        return None
    machine = roster.machine(db, ticket.keeper)
    if machine is None or ticket.time > limits.STAMP:
        return None
    return ticket if ticket.verify(cluster_id + hash_of_envelope, machine.signing_public) else None

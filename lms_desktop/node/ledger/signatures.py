"""Verifies the signatures of commands and storage attestations.

Command signatures are verified speculatively on a background thread while the log is fsynced; both libsodium
and fsync release the GIL. A payload is parsed and hashed once, when the hash chain first needs it, and is
then verified with the author's last known key. That result is only a hint: if the author has a different key
when the entry is applied, the ledger verifies it again.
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

from lms_desktop.node.ledger import members
from lms_desktop.school import limits, rules
from lms_desktop.trust.envelope import (
    COMMAND_ENTRY_TYPE,
    CommandId,
    Envelope,
    ErasedPayload,
    attestations_hash,
    command_hash,
    command_id_of,
    decode_payload,
    envelope_hash,
    next_head,
    payload_hash,
)
from lms_desktop.trust.receipts import ArrivalProof, StorageAttestation
from lms_desktop.wire import WireError

MAX_CACHED_PAYLOADS: Final = 4096
MAX_CACHED_BYTES: Final = 16 << 20  # payloads rejected on arrival are never popped
MAX_CACHED_KEYS: Final = 8192
BATCH_SIZE: Final = 32  # payloads per lock; limits a wait for one result to about 2 ms
MAX_CACHED_AUTHORS: Final = 4096
_log = logging.getLogger(__name__)

NO_COMMAND_ID: Final[CommandId] = (0, b"", 0, 0)


class ParsedCommand:
    """A parsed command payload, with cached hashes and signature result.

    Attributes:
        envelope: None if the payload is malformed or erased.
        erased: The erased form, if the payload is one.
        command_id: The claimed ID, or `NO_COMMAND_ID` if the payload is malformed.
        verification: (last key tried or b"", whether the signature matched it).
        lock: Held while the background thread verifies this payload. None until it is prepared.
    """

    __slots__ = (
        "_head",
        "_head_inputs",
        "attestations",
        "command_id",
        "envelope",
        "envelope_hash",
        "erased",
        "lock",
        "payload_hash",
        "verification",
    )

    def __init__(self, payload: bytes) -> None:
        self.verification = b"", False
        self.lock: threading.Lock | None = None
        self._head_inputs: tuple[bytes, int, int, int] | None = None
        self.envelope: Envelope | None
        self.erased: ErasedPayload | None = None
        try:
            raw, self.attestations = decode_payload(payload)
            envelope = self.envelope = Envelope.parse(raw)
        except WireError:
            erased = self.erased = ErasedPayload.parse(payload)
            self.envelope = None
            self.attestations = ()
            self.envelope_hash = erased.envelope_hash if erased is not None else b""
            self.command_id = command_id_of(erased) if erased is not None else NO_COMMAND_ID
            self.payload_hash = payload_hash(COMMAND_ENTRY_TYPE, payload)
            return
        self.envelope_hash = envelope_hash(raw)
        self.command_id = command_id_of(envelope)
        self.payload_hash = command_hash(
            self.command_id, self.envelope_hash, attestations_hash(self.attestations)
        )

    def head_after(self, head: bytes, index: int, term: int, timestamp: int) -> bytes:
        """Return the head of an entry with this payload. Cached, as both append and apply need it."""
        inputs = head, index, term, timestamp
        if inputs != self._head_inputs:
            self._head_inputs = inputs
            self._head = next_head(head, index, term, COMMAND_ENTRY_TYPE, timestamp, self.payload_hash)
        return self._head

    def verify_with(self, cluster_id: bytes, key: bytes) -> None:
        """Verify the signature and store the result. Must not race with the background thread."""
        self.verification = key, self.envelope is not None and self.envelope.verify(cluster_id, key)


_Job = tuple[bytes, list[tuple[ParsedCommand, bytes]], threading.Lock]


class SignatureVerifier:
    """Caches parsed commands and verifies them in the background. Call it from one thread only."""

    def __init__(self) -> None:
        self._cache: dict[bytes, ParsedCommand] = {}
        self._cached_bytes = 0
        self._keys: dict[int, bytes] = {}
        self._jobs: SimpleQueue[_Job | None] = SimpleQueue()
        self._thread = threading.Thread(target=self._run, name="signatures", daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Finish the queued batches and stop the thread."""
        self._jobs.put(None)
        self._thread.join()

    def remember_key(self, author: int, key: bytes) -> None:
        """Set the key to try for this author's future commands."""
        if self._keys.get(author) != key:
            if len(self._keys) >= MAX_CACHED_KEYS:
                self._keys.clear()
            self._keys[author] = key

    def parse(self, payload: bytes) -> ParsedCommand:
        """Parse a payload, caching the result until `pop`."""
        parsed = self._cache.get(payload)
        if parsed is None:
            if len(self._cache) >= MAX_CACHED_PAYLOADS or self._cached_bytes >= MAX_CACHED_BYTES:
                self._evict()
            parsed = self._cache[payload] = ParsedCommand(payload)
            self._cached_bytes += len(payload)
        return parsed

    def _evict(self) -> None:
        """Shrink the cache by dropping the payloads that were never queued for verification.

        If the remaining payloads still fill over half of the cache, they are dropped too.
        """
        prepared = {payload: parsed for payload, parsed in self._cache.items() if parsed.lock is not None}
        size = sum(map(len, prepared))
        if 2 * len(prepared) > MAX_CACHED_PAYLOADS or 2 * size > MAX_CACHED_BYTES:
            prepared = {}
            size = 0
        self._cache = prepared
        self._cached_bytes = size

    def prepare(self, cluster_id: bytes, payloads: Iterable[bytes]) -> None:
        """Queue these payloads for verification without blocking."""
        batch: list[tuple[ParsedCommand, bytes]] = []
        lock = threading.Lock()
        for payload in payloads:
            parsed = self.parse(payload)
            if parsed.lock is not None:
                continue
            parsed.lock = lock
            key = self._keys.get(parsed.command_id[0], b"")
            if key != parsed.verification[0]:  # skip if no key is known or it was tried on arrival
                batch.append((parsed, key))
                if len(batch) == BATCH_SIZE:
                    self._enqueue(cluster_id, batch, lock)
                    batch = []
                    lock = threading.Lock()
        if batch:
            self._enqueue(cluster_id, batch, lock)

    def _enqueue(
        self, cluster_id: bytes, batch: list[tuple[ParsedCommand, bytes]], lock: threading.Lock
    ) -> None:
        lock.acquire()
        self._jobs.put((cluster_id, batch, lock))

    def pop(self, payload: bytes) -> ParsedCommand:
        """Return the parsed payload and remove it from the cache."""
        parsed = self._cache.pop(payload, None)
        if parsed is None:
            return ParsedCommand(payload)
        self._cached_bytes -= len(payload)
        return parsed

    def is_signed(self, cluster_id: bytes, parsed: ParsedCommand, public: bytes) -> bool:
        """Return whether `public`, the author's current key, signed the command.

        Waits for any background verification, and verifies synchronously if that used another key.
        """
        key, signed = parsed.verification
        if key == public:
            return signed
        if parsed.lock is not None:
            with parsed.lock:
                pass
        if parsed.verification[0] != public:
            self.remember_key(parsed.command_id[0], public)
            parsed.verify_with(cluster_id, public)
        return parsed.verification[1]

    def _run(self) -> None:
        if sys.platform == "linux":  # or this thread preempts the event loop after each signature
            with contextlib.suppress(OSError):
                os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
        while (job := self._jobs.get()) is not None:
            cluster_id, batch, lock = job
            try:
                for parsed, key in batch:
                    parsed.verify_with(cluster_id, key)
            except Exception:  # the ledger retries the rest, and stops if that fails too
                _log.exception("could not verify a batch of signatures")
            finally:
                lock.release()


class AuthorCache:
    """Caches principals until a command may have changed one."""

    def __init__(self, db: sqlite3.Connection, signatures: SignatureVerifier) -> None:
        self._db = db
        self._signatures = signatures
        self._cache: dict[int, rules.Principal] = {}

    def invalidate(self) -> None:
        """Clear the cache after the principals table changed."""
        self._cache.clear()

    def find(self, number: int) -> rules.Principal | None:
        """Return the principal with this number, or None if there is none."""
        principal = self._cache.get(number)
        if principal is None:
            principal = rules.get_principal(self._db, number)
            if principal is not None:
                if len(self._cache) >= MAX_CACHED_AUTHORS:
                    self._cache.clear()
                self._cache[number] = principal
        return principal

    def is_signed(self, cluster_id: bytes, envelope: Envelope) -> bool:
        """Return whether the author's current key signed the envelope for this cluster."""
        author = self.find(envelope.author)
        public = author.public if author is not None else None
        return public is not None and envelope.verify(cluster_id, public)

    def is_signed_command(self, cluster_id: bytes, payload: bytes) -> bool:
        """Like `is_signed` for a log payload. The result is cached for when the entry is applied."""
        parsed = self._signatures.parse(payload)
        author = self.find(parsed.command_id[0])
        if author is None or author.public is None:
            return False
        return self._signatures.is_signed(cluster_id, parsed, author.public)


def attested_times(
    db: sqlite3.Connection, cluster_id: bytes, hash_of_envelope: bytes, attestations: Sequence[bytes]
) -> tuple[tuple[int, int], ...]:
    """Verify a command's storage attestations, ignoring invalid ones.

    Returns:
        (machine, its earliest attested time in UTC milliseconds) pairs, sorted by machine.
    """
    times: dict[int, int] = {}
    for raw in attestations:
        attestation = _verify_attestation(db, cluster_id, hash_of_envelope, raw)
        if attestation is not None:
            times[attestation.storage_node] = min(
                attestation.time, times.get(attestation.storage_node, attestation.time)
            )
    return tuple(sorted(times.items()))


def attested_arrival(
    db: sqlite3.Connection, cluster_id: bytes, hash_of_envelope: bytes, attestations: Sequence[bytes]
) -> tuple[int, int] | None:
    """Return (machine, time in UTC milliseconds) of the first validly signed arrival proof, if any."""
    for raw in attestations:
        with contextlib.suppress(WireError):
            proof = ArrivalProof.parse(raw)
            machine = members.get_machine(db, proof.gateway)
            if machine is not None and proof.verify(cluster_id + hash_of_envelope, machine.signing_public):
                return proof.gateway, proof.time
    return None


def _verify_attestation(
    db: sqlite3.Connection, cluster_id: bytes, hash_of_envelope: bytes, raw: bytes
) -> StorageAttestation | None:
    try:
        attestation = StorageAttestation.parse(raw)
    except WireError:
        return None
    machine = members.get_machine(db, attestation.storage_node)
    if machine is None or attestation.time > limits.MAX_TIMESTAMP:
        return None
    return attestation if attestation.verify(cluster_id + hash_of_envelope, machine.signing_public) else None

"""Write and read the replicated latest-value store, which holds autosaves and presence outside the log.

Both work without a quorum. Callers encrypt what they store, because any machine can read a value.

A value is identified by its topic (the kind of data), its subject (such as an assignment), its author and a
slot, and only its highest version is kept. A version is the pair (takeover, counter): a writer counts its own
saves, and raises the takeover number to replace another writer. A value is quarantined if it arrived after
its signing key was replaced. It then counts only once someone confirms it.
"""

import asyncio
import contextlib
import dataclasses
from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from lms_desktop.client.errors import InvalidInputError, NodeRequestError
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.protocol.latest_values import (
    ARRIVAL_TOLERANCE_MS,
    GetValues,
    ListValueReplicas,
    PutValue,
    ReadValues,
    ValueAck,
    ValueTimes,
)
from lms_desktop.school.audit.audit import list_last_erasures
from lms_desktop.school.people.people import PersonSigningKeyRow, list_signing_keys_of
from lms_desktop.trust.latest_value import (
    MAX_VALUE_BLOBS,
    MAX_VALUE_BYTES,
    QUARANTINE_PREFIX,
    LatestValue,
    ValueKey,
)
from lms_desktop.wire import WireError

MAX_PAGES: Final = 128


@dataclass(slots=True, kw_only=True)
class ValueWriter:
    """Writes successive versions of one of the user's values. `LatestValue` describes the attributes.

    A new writer needs either a `takeover` above that of the slot's current value, or a slot of its own.
    """

    session: Session
    topic: str
    subject: int
    ttl_s: int
    slot: bytes = b""
    takeover: int = 0
    attempt: int = 0
    counter: int = 0
    _log_time: int | None = None
    _erasure_stamp: int = 0

    async def sign(self, ciphertext: bytes, blobs: Mapping[bytes, int] | None = None) -> LatestValue:
        """Sign the next version, for `put_value`.

        Args:
            blobs: The `Manifest.total_size` by manifest hash of uploaded blobs to replicate with the value.

        Raises:
            InvalidInputError: The value exceeds `MAX_VALUE_BYTES` or `MAX_VALUE_BLOBS`.
            SignedOutError: The session is locked.
        """
        session = self.session
        blobs = blobs or {}
        if len(ciphertext) > MAX_VALUE_BYTES or len(blobs) > MAX_VALUE_BLOBS:
            raise InvalidInputError(_("Your work is too large to save."), hint=_("Remove some of it."))
        if self._log_time is None:
            self._erasure_stamp = await session.erasure_stamp()
            self._log_time = (await session.status()).timestamp_ms
        self.counter += 1
        return LatestValue(
            self.topic,
            self.subject,
            session.person.number,
            self.slot,
            self.takeover,
            self.counter,
            self._log_time,
            self.ttl_s,
            ciphertext,
            self.attempt,
            tuple(blobs),
            sum(blobs.values()),
            self._erasure_stamp,
        ).sign(session.cluster_id, session.keys.signing)


async def put_value(session: Session, value: LatestValue, *, wait_s: float = 3.0) -> ValueAck:
    """Store a value on this machine and wait up to `wait_s` (at most 10) for it to be durable.

    The node keeps replicating it afterwards, even across restarts. Repeat the call to learn its progress.

    Raises:
        NodeRequestError: With the code `superseded`, `full`, `bad_signature` or `erased`.
        NodeUnreachableError: The node did not respond.
    """
    link = session.link
    return await link.call(PutValue(value.raw, int(wait_s * 1000)), timeout_s=wait_s + link.timeouts.call_s)


@dataclass(frozen=True, slots=True)
class ReceivedValue:
    """A value from the replicas. Its signature has been verified, unless `read_unverified` returned it.

    Attributes:
        age_ms: The time since a storage node first received it, or any machine if no storage node has it. It
            does not depend on the clocks of different machines agreeing.
        witnessed: A storage node has it.
        followed_age_ms: The time since another slot of its attempt was written after it, or None.
    """

    value: LatestValue
    age_ms: int
    witnessed: bool
    followed_age_ms: int | None = None


async def read_values(
    session: Session, topic: str, subject: int, *, author: int = 0, thorough: bool = True
) -> list[ReceivedValue]:
    """Return the newest reachable value of each (author, slot), in ascending order of version.

    Anyone with an account can write about any subject, so check that the authors are the expected ones.

    Args:
        subject: 0 for all.
        author: Only this person's values, or everyone's if 0.
        thorough: Also wait up to two seconds for replicas that seem to be off. Pass False when polling.
    """
    return (await read_replicas(session, GetValues(topic, subject, author), thorough=thorough))[0]


async def read_replicas(
    session: Session,
    query: GetValues,
    *,
    thorough: bool,
    with_quarantined: bool = False,
    straggler_s: float | None = None,
) -> tuple[list[ReceivedValue], bool]:
    """Like `read_values`, and also return whether a storage node answered. If none did, there may be more.

    Args:
        with_quarantined: Include the values that a replaced key signed and that no storage node had before
            the reset. Their `LatestValue.is_quarantined` is set. Someone must confirm them before they count.
        straggler_s: Once a storage node has answered, wait only this long for the other replicas. A computer
            that has just died is not known to be off for several seconds. Only for callers that read again.
    """
    topics = [query.topic, QUARANTINE_PREFIX + query.topic] if with_quarantined else [query.topic]
    candidates, is_complete = await _read_candidates(session, query, topics, thorough, straggler_s)
    values = _newest_values(await _trusted_values(session, candidates))
    return [received for received in values if received.value.topic in topics], is_complete


async def read_unverified(session: Session, query: GetValues) -> list[ReceivedValue]:
    """Return every version that the online replicas have. The caller must check signatures and erasures."""
    return (await _read_candidates(session, query, [query.topic], thorough=False, straggler_s=None))[0]


async def _read_candidates(
    session: Session, query: GetValues, topics: list[str], thorough: bool, straggler_s: float | None
) -> tuple[list[ReceivedValue], bool]:
    copies: dict[bytes, list[tuple[bool, ValueTimes]]] = defaultdict(list)

    async def read_replica(machine: int, is_storage_node: bool, topic: str) -> bool:
        request = replace(query, topic=topic)
        timeout_s = session.link.timeouts.download_s if is_storage_node else None  # Others may stall.
        with contextlib.suppress(NodeRequestError, WireError):
            for _page in range(MAX_PAGES):
                page = await session.link.call(ReadValues(machine, request), timeout_s=timeout_s)
                for raw, ages in page.values:
                    copies[raw].append((is_storage_node, ages))
                if not (page.has_more and page.values):
                    return is_storage_node
                last = LatestValue.parse(page.values[-1][0])
                request = replace(request, after=(last.subject, last.author, last.slot))
        return False

    replicas = await session.link.call(ListValueReplicas(thorough))
    is_complete = False

    async def read_topics(machine: int, is_storage_node: bool, deadline: asyncio.Timeout) -> None:
        nonlocal is_complete
        answered = await asyncio.gather(*(read_replica(machine, is_storage_node, topic) for topic in topics))
        if all(answered) and not is_complete:
            is_complete = True
            if straggler_s is not None:
                with contextlib.suppress(RuntimeError):  # Another replica's error has ended the read.
                    deadline.reschedule(asyncio.get_running_loop().time() + straggler_s)

    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(None) as deadline:
            await asyncio.gather(*(read_topics(*replica, deadline) for replica in replicas))
    candidates = []
    for raw, holders in copies.items():
        with contextlib.suppress(WireError):
            value = LatestValue.parse(raw)
            if (
                value.topic in topics
                and query.subject in (0, value.subject)
                and query.author in (0, value.author)
            ):
                candidates.append(_combine_copies(value, holders))
    return candidates, is_complete


async def _trusted_values(session: Session, candidates: list[ReceivedValue]) -> list[ReceivedValue]:
    """Return the values without any that are forged or erased.

    A value signed with a replaced key is marked as quarantined, unless a storage node already has it.
    """
    if not candidates:
        return []
    keys = await _signing_keys(session, {received.value.author for received in candidates})
    erasures = {row.person: row for row in await session.query(list_last_erasures, tuple(keys))}
    trusted = []

    def check_each() -> None:
        for received in candidates:
            value = received.value
            signer = next(
                (key for key in keys[value.author] if value.verify(session.cluster_id, key.signing)), None
            )
            if signer is None or erasures[value.author].covers(value.log_time, value.erasure_stamp):
                continue
            if received.witnessed or (signer == keys[value.author][0] and not signer.is_locked_out):
                trusted.append(received)
            elif value.is_work:
                with contextlib.suppress(WireError):
                    trusted.append(dataclasses.replace(received, value=value.quarantined()))

    await asyncio.to_thread(check_each)
    return trusted


def _newest_values(values: list[ReceivedValue]) -> list[ReceivedValue]:
    """Return the highest version of each value, in ascending order of version.

    A quarantined value is dropped if its slot also has a trusted value that is at least as new.
    """
    newest: dict[ValueKey, ReceivedValue] = {}
    for received in sorted(values, key=lambda received: (received.value.version, received.witnessed)):
        newest[received.value.key] = received

    def is_needed(value: LatestValue) -> bool:
        own = newest.get(value.original().key)
        return not value.is_quarantined or own is None or own.value.version < value.version

    needed = [received for received in newest.values() if is_needed(received.value)]
    return sorted(needed, key=lambda received: received.value.version)


def _combine_copies(value: LatestValue, copies: list[tuple[bool, ValueTimes]]) -> ReceivedValue:
    witnessed, age_ms = max((is_storage_node, ages.received) for is_storage_node, ages in copies)
    followed = (
        ages.followed
        for is_storage_node, ages in copies
        if is_storage_node and ages.followed is not None and age_ms - ages.received <= ARRIVAL_TOLERANCE_MS
    )
    return ReceivedValue(value, age_ms, witnessed, max(followed, default=None))


async def verified_values(session: Session, values: list[LatestValue]) -> list[LatestValue]:
    """Return the values that their authors signed, with a current key or one from before a reset."""
    keys = await _signing_keys(session, {value.author for value in values})
    return await asyncio.to_thread(
        lambda: [
            value
            for value in values
            if any(value.verify(session.cluster_id, key.signing) for key in keys[value.author])
        ]
    )


async def _signing_keys(session: Session, people: Iterable[int]) -> dict[int, list[PersonSigningKeyRow]]:
    """Return each person's public keys, newest first."""
    keys: dict[int, list[PersonSigningKeyRow]] = {person: [] for person in people}
    for row in await session.query(list_signing_keys_of, tuple(keys)):
        keys[row.person].insert(0, row)
    return keys

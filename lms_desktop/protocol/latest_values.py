"""Requests to the latest-value store. A value is a signed `trust.latest_value.LatestValue`."""

from enum import IntEnum
from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.protocol.rpc import MAX_WAIT_MS, Request
from lms_desktop.trust.latest_value import LatestValue, Slot, Topic
from lms_desktop.wire import Count, Number, Record

MAX_BATCH_VALUES: Final = 512
MAX_BATCH_BYTES: Final = 1 << 20
"""A batch or page ends with the value that reaches this size."""
MAX_REPLICAS: Final = 9

SignedValue = Annotated[bytes, Meta(max_length=LatestValue.MAX_BYTES)]


class PutStatus(IntEnum):
    """What a machine did with a value."""

    STORED = 0
    SUPERSEDED = 1
    FULL = 2
    BAD_SIGNATURE = 3
    ERASED = 4
    MISSING_BLOBS = 5


# --- Between nodes, on the files port ---


class ReplicateValues(Request[Annotated[tuple[PutStatus, ...], Meta(max_length=MAX_BATCH_VALUES)]]):
    """Store values and their blobs on a peer. Responds with a status for each, after one fsync."""

    values: Annotated[tuple[SignedValue, ...], Meta(max_length=MAX_BATCH_VALUES)]


class ValuePage(Record):
    """Values in (author, slot) order, each with the milliseconds since the responder received it."""

    values: Annotated[tuple[tuple[SignedValue, Count], ...], Meta(max_length=MAX_BATCH_VALUES)]
    has_more: bool


class GetValues(Request[ValuePage]):
    """Get a peer's values by one author, or by all if `author` is 0, following (author, slot) `after`."""

    topic: Topic
    subject: Count
    author: Count
    after: tuple[Count, Slot] = (0, b"")


# --- From an app to its node ---


class ValueAck(Record):
    """How far a value has been replicated.

    Attributes:
        copies: The number of machines that have it on disk, including this one.
        durable: Two of them are not guests, or one if the school has no second such machine.
    """

    copies: Count
    durable: bool


class PutValue(Request[ValueAck]):
    """Store a value and wait up to `wait_ms` for it to be durable. Replication continues afterwards.

    Idempotent. Fails with `superseded`, `full`, `bad_signature` or `erased`.
    """

    value: SignedValue
    wait_ms: Annotated[int, Meta(ge=0, le=MAX_WAIT_MS)]


class ListValueReplicas(
    Request[Annotated[tuple[tuple[Number, bool], ...], Meta(max_length=MAX_REPLICAS + 1)]]
):
    """List the machines to read from as (machine, is a storage node). `thorough` includes silent ones."""

    thorough: bool


class ReadValues(Request[ValuePage]):
    """Relay a read to a machine, which may be this one."""

    machine: Number
    request: GetValues

"""The protocol between a student's device and the gateway, over a WebSocket at `API_PATH`.

Each binary message is one record:

    gateway   `Challenge`
    device    `rpc.Call` 1, with `SignIn`
    gateway   its `rpc.Reply`. After an error, the gateway closes the connection.
    device    `rpc.Call`s with those requests of `protocol.local` that `gateway.requests` allows
    gateway   `rpc.Reply`s in any order, and after `Subscribe` the student's own events, numbered 0

Requests are idempotent, so a device that reconnects resends them unchanged. It may open a second connection
for files, so that they do not delay other calls.
"""

from enum import StrEnum
from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.protocol.local import Extensible
from lms_desktop.protocol.rpc import Request
from lms_desktop.wire import Count, Hash, Number

PROTOCOLS: Final = (1, 1)
"""The lowest and highest supported versions of this protocol."""
API_PATH: Final = "/api"
MAX_PERMITS: Final = 1_000


class Refusal(StrEnum):
    """The gateway's error codes. One that ends a connection is also sent as the error of reply 0."""

    NOT_PAIRED = "not_paired"
    """The device is unknown, revoked or expired."""
    DISABLED = "disabled"
    EXAM = "exam"
    NOT_ALLOWED = "not_allowed"
    QUOTA = "quota"
    BUSY = "busy"
    """Try again later."""


class Challenge(Extensible):
    """The gateway's first message, and all that a stranger learns. `time_ms` is cluster time."""

    lowest: int
    highest: int
    cluster_id: Hash
    nonce: Hash
    time_ms: int


class SignIn(Request[bytes]):
    """Answer the challenge with a signed `trust.devices.DeviceProof`. Responds with an encoded `GrantRow`."""

    protocol: int
    proof: Annotated[bytes, Meta(max_length=1024)]


class PresentPermits(Request[None]):
    """Prove which work for selected students is assigned to the caller. Sent again on each connection.

    Attributes:
        permits: (override, extended due date or 0, secret), each of which opens that override's commitment.
    """

    permits: Annotated[tuple[tuple[Number, Count, Hash], ...], Meta(max_length=MAX_PERMITS)]

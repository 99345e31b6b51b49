"""Who may connect: the ZAP handler of the node's ZeroMQ context, and the list that it and every message is
held to.

It runs on the node's loop over raw ZAP frames (RFC 27 of ZeroMQ), because pyzmq's own authenticator does not
tell the address of whom it refuses. Peers are admitted by their CURVE key only: machines of the ledger, and
on the files port the keys of join tokens, which the transport lets do nothing but join. Consensus is for
machines alone: what a stranger can do to a port must not reach it. The local link admits any key: it
grants nothing. The tutor's socket admits the key that was made for its worker.
"""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from types import MappingProxyType

import zmq
from msgspec.structs import replace

from lms_desktop.loop import SocketReader
from lms_desktop.node.links.sockets import Context, send
from lms_desktop.node.machine.loop import Listeners
from lms_desktop.protocol.peers import Attempt

PEER_DOMAIN = b"lms-peer"
FILES_DOMAIN = b"lms-files"
LOCAL_DOMAIN = b"lms-local"
WORKER_DOMAIN = b"lms-tutor"
MAX_ATTEMPTS = 64
_ENDPOINT = "inproc://zeromq.zap.01"
_VERSION = b"1.0"


@dataclass(frozen=True, slots=True)
class AllowList:
    """CURVE public keys of whom the ledger knows: machines by number, join tokens by number."""

    machines: Mapping[bytes, int] = field(default_factory=lambda: MappingProxyType({}))
    tokens: Mapping[bytes, int] = field(default_factory=lambda: MappingProxyType({}))


class Admission:
    """`allow` swaps the whole list at once; `attempts` are the last ones of strangers, who were refused."""

    def __init__(
        self,
        context: Context,
        loop: asyncio.AbstractEventLoop,
        now_ms: Callable[[], int],
    ) -> None:
        self._loop = loop
        self._now_ms = now_ms
        self._allowed = AllowList()
        self._attempts: dict[tuple[bytes, str], Attempt] = {}
        self._on_admitted = Listeners()
        self._shut_out: dict[bytes, float] = {}
        self.workers: set[bytes] = set()
        """CURVE keys of the tutor's workers that run now."""
        self._socket: zmq.Socket[bytes] = context.socket(zmq.ROUTER)
        self._socket.setsockopt(zmq.LINGER, 0)
        self._socket.bind(_ENDPOINT)
        self._reader = SocketReader(loop, self._socket, self._receive)

    def close(self) -> None:
        self._reader.close()

    def allow(self, allowed: AllowList) -> None:
        """From now on these, and nobody else."""
        self._allowed = allowed
        for known in [known for known in self._attempts if known[0] in allowed.machines]:
            del self._attempts[known]

    def on_admitted(self, listener: Callable[[int], None]) -> None:
        """Call with a machine's number when it has just connected."""
        self._on_admitted.append(listener)

    def shut_out(self, key: bytes, seconds: float) -> None:
        """Do not admit this one for so long."""
        self._shut_out[key] = self._loop.time() + seconds

    def is_shut_out(self, key: bytes) -> bool:
        """Whether it is not admitted for now."""
        until = self._shut_out.get(key)
        if until is not None and self._loop.time() >= until:
            del self._shut_out[key]
            return False
        return until is not None

    def machine(self, key: bytes) -> int | None:
        """The machine whose CURVE key this is, None for a stranger: asked for every message."""
        return self._allowed.machines.get(key)

    def token(self, key: bytes) -> int | None:
        """The join token whose CURVE key this is."""
        return self._allowed.tokens.get(key)

    @property
    def attempts(self) -> tuple[Attempt, ...]:
        """Attempts of strangers, the latest last, at most 64."""
        return tuple(sorted(self._attempts.values(), key=lambda attempt: attempt.last_ms))

    def refuse(self, key: bytes, address: str, reason: str) -> None:
        """Note an attempt."""
        now = self._now_ms()
        known = self._attempts.pop((key, address), None)
        if known is None:
            known = Attempt(key, address, reason, now, 0)
        self._attempts[key, address] = replace(known, reason=reason, last_ms=now, count=known.count + 1)
        while len(self._attempts) > MAX_ATTEMPTS:
            del self._attempts[next(iter(self._attempts))]

    def _receive(self) -> None:
        frames = self._socket.recv_multipart(zmq.NOBLOCK)
        if len(frames) < 8 or frames[1] != b"" or frames[2] != _VERSION:
            return  # not a ZAP request: libzmq sends none such
        route, _, _, request, domain, address, _, mechanism, *credentials = frames
        key = credentials[0] if len(credentials) == 1 and len(credentials[0]) == 32 else b""
        reason = self._judge(domain, mechanism, key)
        if reason and domain in (PEER_DOMAIN, FILES_DOMAIN):
            self.refuse(key, address.decode("ascii", "replace"), reason)
        status, text = (b"400", reason.encode("ascii")) if reason else (b"200", b"OK")
        user = b"" if reason else key.hex().encode("ascii")
        send(self._socket, [route, b"", _VERSION, request, status, text, user, b""])
        if not reason and domain in (PEER_DOMAIN, FILES_DOMAIN) and key in self._allowed.machines:
            self._on_admitted.tell(self._allowed.machines[key])

    def _judge(self, domain: bytes, mechanism: bytes, key: bytes) -> str:
        """Why not, in a few words; empty for yes."""
        if mechanism != b"CURVE" or not key:
            return "no CURVE key"
        if domain == LOCAL_DOMAIN:
            return ""
        if domain == WORKER_DOMAIN:
            return "" if key in self.workers else "unknown key"
        if domain not in (PEER_DOMAIN, FILES_DOMAIN):
            return "unknown domain"
        if self.is_shut_out(key):
            return "it sent too much"
        if key in self._allowed.machines or (domain == FILES_DOMAIN and key in self._allowed.tokens):
            return ""
        return "unknown key"

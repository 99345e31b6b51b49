"""Connection authentication: the ZAP handler (ZeroMQ RFC 27) and its allow list.

The handler parses raw ZAP frames on the node's event loop, because pyzmq's authenticator does not report the
address of a rejected client. Clients are identified only by their CURVE key:

- The consensus port accepts only enrolled machines, which isolates Raft from outside traffic.
- The files port also accepts join tokens, which the transport restricts to joining.
- The local API accepts any key, since connecting grants no privileges.
- The tutor socket accepts the key generated for its worker.
"""

import asyncio
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from types import MappingProxyType

import zmq
from msgspec.structs import replace

from lms_desktop.node.machine.runtime import Listeners
from lms_desktop.node.transport.sockets import Context, try_send
from lms_desktop.protocol.peers import RejectedConnection
from lms_desktop.system.zmq_loop import SocketReader

PEER_DOMAIN = b"lms-peer"
FILES_DOMAIN = b"lms-files"
LOCAL_DOMAIN = b"lms-local"
WORKER_DOMAIN = b"lms-tutor"
MAX_REJECTED_ATTEMPTS = 64
_ZAP_ENDPOINT = "inproc://zeromq.zap.01"
_ZAP_VERSION = b"1.0"


@dataclass(frozen=True, slots=True)
class AllowList:
    """Maps the CURVE public keys in the ledger to machine IDs and join token IDs."""

    machines: Mapping[bytes, int] = field(default_factory=lambda: MappingProxyType({}))
    tokens: Mapping[bytes, int] = field(default_factory=lambda: MappingProxyType({}))


class Authenticator:
    """Answers ZAP requests, tracks bans and keeps a list of recently rejected connections."""

    def __init__(
        self,
        context: Context,
        loop: asyncio.AbstractEventLoop,
        now_ms: Callable[[], int],
    ) -> None:
        self._loop = loop
        self._now_ms = now_ms
        self._allow_list = AllowList()
        self._attempts: dict[tuple[bytes, str], RejectedConnection] = {}
        self._on_authenticated = Listeners()
        self._banned_until: dict[bytes, float] = {}
        self.last_hosts: dict[int, str] = {}
        """The IP address from which each machine on the allow list last connected."""
        self.worker_keys: set[bytes] = set()
        """CURVE public keys of the running tutor workers."""
        self._socket: zmq.Socket[bytes] = context.socket(zmq.ROUTER)
        self._socket.setsockopt(zmq.LINGER, 0)
        self._socket.bind(_ZAP_ENDPOINT)
        self._reader = SocketReader(loop, self._socket, self._receive)

    def close(self) -> None:
        self._reader.close()

    def set_allow_list(self, allow_list: AllowList) -> None:
        """Replace the allow list, and drop the rejected attempts of machines that are now on it."""
        self._allow_list = allow_list
        for machine in self.last_hosts.keys() - allow_list.machines.values():
            del self.last_hosts[machine]
        for attempt_key in [
            attempt_key for attempt_key in self._attempts if attempt_key[0] in allow_list.machines
        ]:
            del self._attempts[attempt_key]

    def on_authenticated(self, listener: Callable[[int], None]) -> None:
        """Register a listener that is called with the ID of each machine that connects."""
        self._on_authenticated.append(listener)

    def ban(self, key: bytes, seconds: float) -> None:
        """Temporarily reject connections that use this CURVE public key."""
        self._banned_until[key] = self._loop.time() + seconds

    def is_banned(self, key: bytes) -> bool:
        until = self._banned_until.get(key)
        if until is not None and self._loop.time() >= until:
            del self._banned_until[key]
            return False
        return until is not None

    def machine_for_key(self, key: bytes) -> int | None:
        """Return the ID of the machine with this CURVE public key, or None if it is unknown."""
        return self._allow_list.machines.get(key)

    def token_for_key(self, key: bytes) -> int | None:
        """Return the ID of the join token with this CURVE public key, or None if it is unknown."""
        return self._allow_list.tokens.get(key)

    @property
    def rejected_attempts(self) -> tuple[RejectedConnection, ...]:
        """The most recent rejected connection attempts, oldest first."""
        return tuple(sorted(self._attempts.values(), key=lambda attempt: attempt.last_ms))

    def record_rejection(self, key: bytes, address: str, reason: str) -> None:
        """Count a rejected connection, evicting the oldest record if the list is full."""
        now = self._now_ms()
        attempt = self._attempts.pop((key, address), None)
        if attempt is None:
            attempt = RejectedConnection(key, address, reason, now, 0)
        self._attempts[key, address] = replace(attempt, reason=reason, last_ms=now, count=attempt.count + 1)
        while len(self._attempts) > MAX_REJECTED_ATTEMPTS:
            del self._attempts[next(iter(self._attempts))]

    def _receive(self) -> None:
        frames = self._socket.recv_multipart(zmq.NOBLOCK)
        if len(frames) < 8 or frames[1] != b"" or frames[2] != _ZAP_VERSION:
            return  # Not a ZAP request. libzmq never sends these.
        route, _, _, request, domain, address, _, mechanism, *credentials = frames
        key = credentials[0] if len(credentials) == 1 and len(credentials[0]) == 32 else b""
        reason = self._rejection_reason(domain, mechanism, key)
        if reason and domain in (PEER_DOMAIN, FILES_DOMAIN):
            self.record_rejection(key, address.decode("ascii", "replace"), reason)
        status, text = (b"400", reason.encode("ascii")) if reason else (b"200", b"OK")
        user = b"" if reason else key.hex().encode("ascii")
        try_send(self._socket, [route, b"", _ZAP_VERSION, request, status, text, user, b""])
        if not reason and domain in (PEER_DOMAIN, FILES_DOMAIN) and key in self._allow_list.machines:
            self.last_hosts[self._allow_list.machines[key]] = address.decode("ascii", "replace")
            self._on_authenticated.notify(self._allow_list.machines[key])

    def _rejection_reason(self, domain: bytes, mechanism: bytes, key: bytes) -> str:
        """Return why the connection is rejected, or an empty string to accept it."""
        if mechanism != b"CURVE" or not key:
            return "no CURVE key"
        if domain == LOCAL_DOMAIN:
            return ""
        if domain == WORKER_DOMAIN:
            return "" if key in self.worker_keys else "unknown key"
        if domain not in (PEER_DOMAIN, FILES_DOMAIN):
            return "unknown domain"
        if self.is_banned(key):
            return "rate limit exceeded"
        if key in self._allow_list.machines or (domain == FILES_DOMAIN and key in self._allow_list.tokens):
            return ""
        return "unknown key"

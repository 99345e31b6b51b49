"""Authenticates WebSockets, ends those that lose their admission, and passes on the node's events."""

import asyncio
import contextlib
from collections import Counter
from collections.abc import Iterator
from functools import partial
from typing import Final

from aiohttp import web

from lms_desktop import __version__
from lms_desktop.client.connection.link import ConnectionChanged, Event, Link
from lms_desktop.client.errors import ClientError
from lms_desktop.gateway.admission import Admission
from lms_desktop.gateway.byte_budget import ByteBudget
from lms_desktop.gateway.connection import DeviceConnection, receive_call
from lms_desktop.gateway.errors import RefusedError, error_reply, require
from lms_desktop.gateway.limits import MAX_FRAME_BYTES, AddressBuckets, GatewayLimits
from lms_desktop.gateway.requests import COMMANDS, Bulkhead, StudentRequests, Upstream, redact_status
from lms_desktop.gateway.security_log import SecurityEvent, SecurityLog
from lms_desktop.i18n import _
from lms_desktop.protocol.gateway import PROTOCOLS, Challenge, Refusal, RemoveDevice, SignIn
from lms_desktop.protocol.local import ALL_CHANGE_FLAGS, Changed, ItemChanged, StatusChanged, Submit
from lms_desktop.protocol.pairing import ClaimPairing, RecordDeviceUse
from lms_desktop.protocol.rpc import encode_reply
from lms_desktop.school.changes import ChangeScope, ChangeSet
from lms_desktop.school.home_access.devices import DeviceRevoke, get_grant
from lms_desktop.school.outcomes import Changes
from lms_desktop.trust.devices import DeviceProof
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.wire import InvalidDataError, decode, encode

HEARTBEAT_S: Final = 50.0
"""The interval between WebSocket pings. It is shorter than the idle timeout of common proxies."""
CLOSE_TIMEOUT_S: Final = 2.0
MIN_REVIEW_INTERVAL_S: Final = 0.25
MAX_REVIEW_INTERVAL_S: Final = 30.0
MIN_USE_INTERVAL_S: Final = 5.0
MAX_USE_INTERVAL_S: Final = 300.0
MAX_HANDSHAKE_BYTES: Final = 2048
MAX_CONCURRENT_PAIRINGS: Final = 16
_STUDENT_AREAS: Final = (
    Changes.COURSES
    | Changes.MATERIALS
    | Changes.ASSIGNMENTS
    | Changes.ANNOUNCEMENTS
    | Changes.SUBMISSIONS
    | Changes.GRADES
    | Changes.PROGRESS
    | Changes.DISCUSSIONS
    | Changes.MESSAGES
    | Changes.TUTOR
    | Changes.SCHOOL
    | Changes.LESSON
)


class Hub:
    """All connections to one gateway. `follow_node` and `report_use` must run for as long as it serves."""

    def __init__(self, node: Link, limits: GatewayLimits) -> None:
        self.admission = Admission(node)
        self.security_log = SecurityLog()
        self.byte_budget = ByteBudget(limits, self.security_log)
        self._upstream = Upstream(node, self.admission.now_ms)
        self._limits = limits
        self._strangers: dict[asyncio.Transport, str] = {}
        self._students: dict[int, StudentRequests] = {}
        self._connections: dict[int, list[DeviceConnection]] = {}
        self._failed_pairings = AddressBuckets(limits.failed_pairings)
        self._pairings = asyncio.Semaphore(MAX_CONCURRENT_PAIRINGS)
        self._signed_in: set[bytes] = set()
        self._has_sign_ins = asyncio.Event()
        self._changes = ChangeSet()
        self._needs_review = asyncio.Event()

    async def serve(self, http: web.Request, address: str) -> web.WebSocketResponse:
        """Upgrade a request from `address` to a WebSocket, and serve it until it ends."""
        socket = web.WebSocketResponse(
            max_msg_size=MAX_FRAME_BYTES, heartbeat=HEARTBEAT_S, autoping=False, compress=False
        )
        if (transport := http.transport) is None or transport.is_closing():
            raise web.HTTPBadRequest
        await socket.prepare(http)
        try:
            with self._as_stranger(transport, address):
                async with asyncio.timeout(self._limits.handshake_s):
                    device = await self._handshake(socket, address)
            if device is not None:
                await self._serve_device(transport, socket, address, *device)
        except OSError:
            pass
        finally:
            await _close(transport, socket)
        return socket

    def close(self) -> None:
        """End every connection. Devices reconnect and resend their calls."""
        for transport in self._strangers:
            transport.abort()
        for connection in self._all_connections():
            connection.end()

    def _all_connections(self) -> list[DeviceConnection]:
        return [connection for connections in self._connections.values() for connection in connections]

    @contextlib.contextmanager
    def _as_stranger(self, transport: asyncio.Transport, address: str) -> Iterator[None]:
        """Count a connection as unauthenticated for the duration of its handshake.

        Over the limit, the oldest handshake of the address with the most is dropped, so a flood evicts
        itself.
        """
        self._strangers[transport] = address
        if len(self._strangers) > self._limits.handshakes:
            ((busiest, _count),) = Counter(self._strangers.values()).most_common(1)
            oldest = next(other for other, source in self._strangers.items() if source == busiest)
            del self._strangers[oldest]
            oldest.abort()
            self.security_log.record(busiest, SecurityEvent.HANDSHAKE_FLOOD)
        try:
            yield
        finally:
            self._strangers.pop(transport, None)

    async def _handshake(
        self, socket: web.WebSocketResponse, address: str
    ) -> tuple[bytes, StudentRequests] | None:
        """Answer the first call, and return a device's key and student if it signs in."""
        challenge = Challenge(
            *PROTOCOLS, self.admission.cluster_id, random_bytes(32), self.admission.now_ms(), __version__
        )
        await socket.send_bytes(encode(challenge))
        call = await receive_call(socket, MAX_HANDSHAKE_BYTES)
        failure = SecurityEvent.FAILED_SIGN_IN
        try:
            request = decode(SignIn | ClaimPairing | RemoveDevice, bytes(call.request))
            await self.admission.refresh()
            require(self.admission.origin, Refusal.DISABLED)
            if isinstance(request, ClaimPairing):
                failure = SecurityEvent.FAILED_PAIRING
                await socket.send_bytes(encode_reply(call.number, await self._pair(request, address)))
                return None
            if isinstance(request, RemoveDevice):
                await self._remove(request, address)
                await socket.send_bytes(encode_reply(call.number, None))
                return None
            public = self._verify(request, challenge)
            requests = self._admit(self.admission.student_of(public))
            async with self._upstream.bulkheads[Bulkhead.QUERY]:
                grants = await self._upstream.node.query(get_grant, public)
            require(grants, Refusal.NOT_PAIRED)
        except (RefusedError, ClientError, InvalidDataError) as error:
            self.security_log.record(address, failure)
            await socket.send_bytes(error_reply(call.number, error))
            return None
        self.byte_budget.credit_sign_in(address, requests.student)
        self._signed_in.add(public)
        self._has_sign_ins.set()
        await socket.send_bytes(encode_reply(call.number, encode(grants[0])))
        return public, requests

    async def _pair(self, request: ClaimPairing, address: str) -> object:
        failures = self._failed_pairings[address]
        require(failures.take(), Refusal.BUSY)
        async with self._pairings:
            response = await self._upstream.node.call(request)
        self.admission.invalidate(Changes.PEOPLE.value)  # The browser may sign in before the event arrives.
        failures.charge(-1)
        return response

    async def _remove(self, request: RemoveDevice, address: str) -> None:
        """Relay a student's revocation of one of their own devices. The node verifies the signature."""
        require(self._failed_pairings[address].take(), Refusal.BUSY)
        envelope = Envelope.parse(request.envelope)
        require(envelope.kind == DeviceRevoke.KIND and envelope.seq == 0)
        require(self.admission.student_of(decode(DeviceRevoke, envelope.body).public) == envelope.author)
        async with self._pairings:
            await self._upstream.node.call(Submit(request.envelope, None, _("Remove device")))

    def _verify(self, request: SignIn, challenge: Challenge) -> bytes:
        proof = DeviceProof.parse(request.proof)
        require(challenge.lowest <= request.protocol <= challenge.highest)
        require((proof.nonce, proof.origin) == (challenge.nonce, self.admission.origin))
        require(proof.verify(challenge.cluster_id, proof.public))
        return proof.public

    def _admit(self, student: int) -> StudentRequests:
        if student not in self._students:
            self._students[student] = StudentRequests(student, self._upstream, self._limits)
        require(self._students[student].calls.take(5), Refusal.BUSY)
        require(sum(map(len, self._connections.values())) < self._limits.connections, Refusal.BUSY)
        return self._students[student]

    async def _serve_device(
        self,
        transport: asyncio.Transport,
        socket: web.WebSocketResponse,
        address: str,
        public: bytes,
        requests: StudentRequests,
    ) -> None:
        """Serve a signed-in device until its connection ends.

        If the student has too many connections, their oldest is closed, because it is probably dead.
        """
        connections = self._connections.setdefault(requests.student, [])
        if len(connections) >= 2 * self._limits.connections_per_student:  # the ended ones are still draining
            return
        report = partial(self.security_log.record, address)
        connection = DeviceConnection(
            socket, public, requests, self.admission, self._limits.calls_per_connection, report
        )
        connections.append(connection)
        for oldest in connections[: -self._limits.connections_per_student]:
            oldest.end()
        try:
            try:
                await connection.serve()
            except RefusedError as reason:
                await _close(transport, socket, reason)
            else:
                await _close(transport, socket)
            await connection.drain()
        finally:
            connections.remove(connection)
            if not connections:
                del self._connections[requests.student]

    async def report_use(self) -> None:
        """Keep telling the node which devices have signed in or are still connected."""
        while True:
            self._has_sign_ins.clear()
            devices = self._signed_in | {connection.public for connection in self._all_connections()}
            with contextlib.suppress(ClientError):
                await self._upstream.node.call(RecordDeviceUse(tuple(devices)))
                self._signed_in -= devices
            await asyncio.sleep(MIN_USE_INTERVAL_S if devices else 0)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(MAX_USE_INTERVAL_S):
                    await self._has_sign_ins.wait()

    # --- Events ---

    async def follow_node(self) -> None:
        """Review the connections after changes to the ledger, and periodically, because grants expire."""
        loop = asyncio.get_running_loop()

        def on_event(event: Event) -> None:
            loop.call_soon_threadsafe(self._on_event, event)

        unsubscribe = self._upstream.node.subscribe(on_event)
        try:
            while True:
                self._needs_review.clear()
                await self._review()
                await asyncio.sleep(MIN_REVIEW_INTERVAL_S)
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(MAX_REVIEW_INTERVAL_S):
                        await self._needs_review.wait()
        finally:
            unsubscribe()

    def _on_event(self, event: Event) -> None:
        match event:
            case Changed():
                self.admission.invalidate(event.flags)
                scopes = [ChangeScope(*scope) for scope in event.scopes] or [ChangeScope(event.flags)]
                self._changes |= ChangeSet(
                    scope._replace(areas=scope.areas & _STUDENT_AREAS.value) for scope in scopes
                )
                self._needs_review.set()
            case ItemChanged(item=item) if item.kind in COMMANDS:
                for connection in self._connections.get(item.author, ()):
                    connection.publish(item.key, event)
            case StatusChanged(status=status):
                previous = self.admission.status
                self.admission.status = status
                if previous is None or previous.quorum != status.quorum:
                    for connection in self._all_connections():
                        connection.publish(StatusChanged, StatusChanged(redact_status(status)))
            case ConnectionChanged():
                self.admission.invalidate(ALL_CHANGE_FLAGS)
                if not event.connected:
                    self.close()

    async def _review(self) -> None:
        changes = self._changes
        self._changes = ChangeSet()
        try:
            await self.admission.refresh()
        except RefusedError, ClientError:
            self.close()
            return
        for student, connections in self._connections.items():
            is_affected = any(
                scope.student in (None, student)
                and (scope.course is None or (student, scope.course) in self.admission.enrolments)
                for scope in changes.scopes
            )
            for connection in connections:
                try:
                    self.admission.student_of(connection.public)
                except RefusedError as reason:
                    connection.end(reason)
                if is_affected:  # What changed may be a draft, so the event does not say.
                    connection.publish(Changed, Changed(ALL_CHANGE_FLAGS, 0))


async def _close(
    transport: asyncio.Transport, socket: web.WebSocketResponse, reason: RefusedError | None = None
) -> None:
    """Close a socket, even if its peer has stopped reading."""
    with contextlib.suppress(OSError):
        async with asyncio.timeout(CLOSE_TIMEOUT_S):
            if reason is not None:
                await socket.send_bytes(error_reply(0, reason))
            await socket.close()
    transport.abort()

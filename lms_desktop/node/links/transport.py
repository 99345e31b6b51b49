"""The links between machines (`protocol.peers`): messages on the consensus port, requests on the files port.

Each machine listens with a ROUTER on both ports and dials every peer with a DEALER per port, so that chunks
of files never delay a heartbeat. Every message is two frames: a header, the same for the whole run of a node
and the protocol that two machines have in common, and a body.

Who sent a message is told by the CURVE key that libzmq authenticated, never by a routing id; a header that
names another machine than the key's is dropped. Everything dropped is counted by reason in
`PeerLinks.dropped`, and what each machine costs in `PeerLinks.costs`.
"""

import asyncio
import logging
import time
from collections import Counter, defaultdict
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Any, Final, TypeVar, cast

import zmq
from msgspec import Raw
from msgspec.structs import replace

from lms_desktop.loop import SocketReader, events
from lms_desktop.node.errors import PeerError, RequestRefused
from lms_desktop.node.links.admission import FILES_DOMAIN, PEER_DOMAIN, Admission
from lms_desktop.node.links.connections import IncomingConnections
from lms_desktop.node.links.costs import Costs
from lms_desktop.node.links.sockets import Context, Listener, Watch, dialer, send
from lms_desktop.node.machine.alarms import Alarms
from lms_desktop.node.machine.identity import Identity
from lms_desktop.node.machine.loop import Listeners
from lms_desktop.node.machine.runs import Run, RunBook, RunVerdict
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.protocol.alarms import Alarm
from lms_desktop.protocol.calls import (
    MAX_MESSAGE,
    A,
    Call,
    Handlers,
    Reply,
    Request,
    UnknownRequest,
    call,
    read_answer,
    refuse,
    reply,
)
from lms_desktop.protocol.peers import (
    PROTOCOLS,
    Admit,
    GetKnownRun,
    GetRemembered,
    GetSponsor,
    Header,
    Message,
    Peer,
    TellRemoved,
    TellRestarted,
)
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.primitives import CurveKeys
from lms_desktop.trust.wire import WireError, decode, encode

NOTICES: Final = (TellRestarted, TellRemoved)
"""What the key of notices (`recovery.notices`) may ask, and nobody else needs."""
NOTICES_KEY = -1
"""Stands for that key among the numbers of the join tokens."""
JOINING: Final = (GetSponsor, Admit)
"""What the key of a join token may ask."""
SUPERSEDED_MAY: Final = (*JOINING, GetKnownRun, GetRemembered)
"""All that a run may ask which is not the machine's latest (`runs`)."""

CONSENSUS, FILES = "consensus", "files"
"""The two ports."""
CONSENSUS_QUEUE = 64
FILES_QUEUE = 8
SERVED_PER_PEER = 16
WAITING_PER_PEER = 64
REDIAL_S = 1.0
ONLINE_MS: Final = 5_000
"""Who was heard within this time counts as there."""
Place = tuple[str, int, int]
"""Where a machine listens: host, port of consensus, port of files."""
MALFORMED = "malformed"
UNKNOWN_VERSION = "of an unknown version"
OTHER_SCHOOL = "of another school"
OTHER_EPOCH = "of another epoch"
OTHER_MACHINE = "claiming another machine"
OUT_OF_PLACE = "with a join token out of place"
ENDLESS = "without an end"
NO_KEEPER = "leading without being a keeper"
NO_TERM = "of a term that nobody can have reached"
SUPERSEDED = "of an earlier run, or of a disk that was set back or copied"
FALSE_FEED = "feeding what no voter announced"
EXCESSIVE = "beyond what one machine may cost"
"""Reasons in `PeerLinks.dropped`."""
WRONG: Final = (
    MALFORMED,
    ENDLESS,
    UNKNOWN_VERSION,
    OTHER_SCHOOL,
    OTHER_MACHINE,
    OTHER_EPOCH,
    NO_KEEPER,
    NO_TERM,
    OUT_OF_PLACE,
    FALSE_FEED,
    EXCESSIVE,
)
"""Those that no machine in order gives."""
WRONG_TOLD_S: Final = 600.0
BAD_ANSWER = "bad_answer"
"""The code of an answer of another form than its request says."""
_log = logging.getLogger(__name__)
M = TypeVar("M", bound=Message)


@dataclass(frozen=True, slots=True)
class Sender:
    """Who sent a message: the machine whose key it is (or 0 and the number of a join token), and its
    header; `superseded`: in a run that is not the machine's latest; `version`: the message's protocol."""

    machine: int
    token: int
    header: Header
    superseded: bool = False
    version: int = PROTOCOLS[0]


class DropCounter(Counter[str]):
    """How many messages were dropped, by reason; `senders` are the machines that sent them, where known."""

    def __init__(self) -> None:
        super().__init__()
        self.senders: defaultdict[str, set[int]] = defaultdict(set)

    def note(self, reason: str, sender: int | None) -> None:
        """One more."""
        self[reason] += 1
        if sender:
            self.senders[reason].add(sender)


class DroppedAlarm:
    """Call `tick` every second: IT is told for ten minutes of messages that no machine in order sends.
    `name_of` gives a machine's name."""

    def __init__(self, dropped: DropCounter, alarms: Alarms, name_of: Callable[[int], str]) -> None:
        self._dropped = dropped
        self._alarms = alarms
        self._name_of = name_of
        self._known: Mapping[str, int] = {}
        self._since = 0.0

    def tick(self) -> None:
        """Look at the counts."""
        now = time.monotonic()
        wrong = {reason: self._dropped[reason] for reason in WRONG if self._dropped.get(reason)}
        if wrong != self._known:
            self._known, self._since = wrong, now
            counts = ", ".join(
                f"{number} {reason}{self._by(reason)}" for reason, number in sorted(wrong.items())
            )
            self._alarms.set(Alarm.DROPPED, counts=counts)
        elif now - self._since > WRONG_TOLD_S:
            self._alarms.clear(Alarm.DROPPED)

    def _by(self, reason: str) -> str:
        names = sorted(map(self._name_of, self._dropped.senders[reason]))
        return f" ({', '.join(names)})" if names else ""


class Protocols:
    """This machine's own range, and those that the others told."""

    def __init__(self, own: tuple[int, int] = PROTOCOLS) -> None:
        self.own = own
        self._theirs: dict[int, tuple[int, int]] = {}
        self._apart: dict[int, tuple[int, int]] = {}

    @property
    def apart(self) -> Mapping[int, tuple[int, int]]:
        """The machines with which this one shares no protocol, and what they speak."""
        return self._apart

    def tell(self, alarms: Alarms) -> None:
        """Show IT which machines this one cannot work with."""
        if self._apart:
            alarms.set(Alarm.VERSIONS, machines=", ".join(map(str, sorted(self._apart))))
        else:
            alarms.clear(Alarm.VERSIONS)

    def knows(self, version: int) -> bool:
        """Whether this machine speaks that protocol."""
        return self.own[0] <= version <= self.own[1]

    def heard(self, machine: int, theirs: tuple[int, int]) -> None:
        """What a machine says that it speaks."""
        if self._theirs.get(machine) == theirs:
            return
        self._theirs[machine] = theirs
        if max(self.own[0], theirs[0]) > min(self.own[1], theirs[1]):
            self._apart[machine] = theirs
            _log.error("%s", sentence(machine, theirs, self.own))
        else:
            self._apart.pop(machine, None)

    def spoken_with(self, machine: int) -> int | None:
        """The protocol for messages to that machine, None where there is no common one."""
        if machine in self._apart:
            return None
        lowest, highest = self.own
        theirs = self._theirs.get(machine)
        return lowest if theirs is None else min(highest, theirs[1])


def sentence(machine: int, theirs: tuple[int, int], own: tuple[int, int]) -> str:
    """What people are told of two versions that cannot speak with each other."""
    which = "this machine" if theirs[0] > own[1] else f"machine {machine}"
    return (
        f"Machine {machine} speaks the protocols {theirs[0]} to {theirs[1]}, this one {own[0]} to {own[1]}:"
        f" they cannot work together. Update LMS Desktop on {which}."
    )


class Caller:
    """One DEALER for requests to one address. Requests made before it is connected leave once it is."""

    def __init__(
        self,
        context: Context,
        loop: asyncio.AbstractEventLoop,
        keys: CurveKeys,
        server_key: bytes,
        address: str,
    ) -> None:
        self._loop = loop
        self._address = address
        self._socket = dialer(context, keys, server_key, address, high_water=FILES_QUEUE, probe=True)
        self._reader = SocketReader(loop, self._socket, self._receive)
        self._monitor = self._socket.get_monitor_socket(zmq.EVENT_DISCONNECTED)
        self._watch = SocketReader(loop, self._monitor, self._disconnected)
        self._waiting: dict[int, asyncio.Future[Raw]] = {}
        self._sent: set[int] = set()
        self._number = 0

    async def request(self, header: bytes, request: Request[A], timeout_s: float) -> A:
        """Send and wait for the answer. Raises PeerError, at once where the connection ends: the answer would
        have come over it."""
        if len(self._waiting) >= WAITING_PER_PEER:
            raise PeerError("busy", "Too many requests to this machine are waiting", where=self._address)
        self._number += 1
        number = self._number
        body = call(number, request)
        future: asyncio.Future[Raw] = self._loop.create_future()
        self._waiting[number] = future
        sent = False
        try:
            async with asyncio.timeout(timeout_s):
                while not (sent := send(self._socket, (header, body))):
                    await asyncio.sleep(0.01)
                    if future.done():
                        break
                self._sent.add(number)
                self._reader.recheck()
                return read_answer(request, await future)
        except TimeoutError:
            code, words = ("timeout", "did not answer") if sent else ("unreachable", "cannot be reached")
            raise PeerError(
                code,
                f"The machine {words} within {timeout_s:g} s",
                where=self._address,
                next_step="Check that it is switched on and on the network.",
            ) from None
        except WireError as error:
            raise PeerError(
                BAD_ANSWER, "The machine answers what nobody understands", where=self._address
            ) from error
        finally:
            del self._waiting[number]
            self._sent.discard(number)

    def dial_at_once(self) -> None:
        """If it is not connected, try now rather than at the end of the back-off."""
        if not events(self._socket) & zmq.POLLOUT:
            self._socket.disconnect(self._address)
            self._socket.connect(self._address)
        self._reader.recheck()

    def close(self) -> None:
        self._socket.disable_monitor()
        self._watch.close()
        self._reader.close()
        self._fail(self._waiting, "The connection was given up")

    def _disconnected(self) -> None:
        self._monitor.recv_multipart(zmq.NOBLOCK)
        self._fail(self._sent, "The connection to the machine ended")

    def _fail(self, numbers: Iterable[int], words: str) -> None:
        for future in [self._waiting[number] for number in numbers]:
            if not future.done():
                future.set_exception(PeerError("unreachable", words, where=self._address))

    def _receive(self) -> None:
        frames = self._socket.recv_multipart(zmq.NOBLOCK)
        try:
            reply = decode(Reply, frames[-1], limit=MAX_MESSAGE)
        except WireError:
            return  # the machine whose key is pinned speaks garbage: the request runs into its deadline
        future = self._waiting.get(reply.number)
        if future is None or future.done():
            return  # its answer came after the deadline
        if reply.refusal is None:
            future.set_result(reply.answer)
        else:
            refusal = reply.refusal
            future.set_exception(PeerError(refusal.code, refusal.words, where=self._address))


class PeerLinks:
    """Both links of one node; lives on its loop. `on` and `serve` say who takes what, `set_peers` who is
    where, `admission` who may connect."""

    def __init__(
        self,
        context: Context,
        admission: Admission,
        identity: Identity,
        now_ms: Callable[[], int],
        runs: RunBook | None = None,
        protocols: tuple[int, int] = PROTOCOLS,
        timeouts: Timeouts = DEFAULT_TIMEOUTS,
    ) -> None:
        self.timeouts = timeouts
        self.protocols = Protocols(protocols)
        """What is spoken with each machine."""
        self.runs = runs or RunBook()
        """The highest run heard of each machine."""
        self.context = context
        self._loop = asyncio.get_running_loop()
        self.admission = admission
        self._identity = identity
        self._now_ms = now_ms
        self._header: Header | None = None
        self._frames: dict[int, bytes] = {}
        self._listeners: dict[str, Listener] = {}
        self._addresses: dict[str, str] = {}
        self._incoming: dict[str, IncomingConnections] = {}
        self._rebinds: dict[str, asyncio.Task[None]] = {}
        self._peers: dict[int, Peer] = {}
        self._dialers: dict[int, zmq.Socket[bytes]] = {}
        self._dialled: dict[int, float] = {}
        self._redials: dict[int, asyncio.TimerHandle] = {}
        self._kept: tuple[int, ...] = ()
        self._callers: dict[int, Caller] = {}
        self._messages: dict[type, Callable[[Sender, Any], None]] = {}
        self._encoded: tuple[Message | None, bytes] = (None, b"")
        self._requests = Handlers()
        self._headers: dict[bytes, tuple[bytes, Header]] = {}
        self._runs: dict[int, tuple[Header, float]] = {}
        self._superseded_at: dict[int, float] = {}
        self._served: Counter[bytes] = Counter()
        self._tasks: set[asyncio.Task[None]] = set()
        self.dropped = DropCounter()
        self.costs = Costs()
        self._on_broken = Listeners()
        self._watch = Watch(self._loop, self._on_broken.tell)
        self.place: Place = ("", 0, 0)
        """Where others reach this machine, as they are told."""
        admission.on_admitted(self._dial_at_once)

    # --- set-up ---

    def listen(self, consensus: str, files: str, host: str = "127.0.0.1") -> tuple[int, int]:
        """Bind both ports (`tcp://host:port`, port `*` for any free one); returns them. Others are told that
        they find this machine at `host`. Raises PortInUse."""
        for name, domain, address, queue, receive in (
            (CONSENSUS, PEER_DOMAIN, consensus, CONSENSUS_QUEUE, self._receive_message),
            (FILES, FILES_DOMAIN, files, FILES_QUEUE, self._receive_request),
        ):
            keys = self._identity.curve
            listening = Listener(self.context, self._loop, keys, domain, address, queue, receive)
            self._listeners[name] = listening
            self._addresses[name] = listening.address
        ports = [int(address.rpartition(":")[2]) for address in self._addresses.values()]
        self._incoming = dict(zip(self._addresses, map(IncomingConnections, ports), strict=True))
        self.place = host, ports[0], ports[1]
        return ports[0], ports[1]

    def introduce(self, header: Header) -> None:
        """What this node says of itself from now on; nothing is sent or taken before."""
        lowest, highest = self.protocols.own
        self._header = header = replace(header, lowest=lowest, highest=highest)
        self._frames = {version: header.frame(version) for version in range(lowest, highest + 1)}
        self._headers.clear()

    def on(self, kind: type[M], handler: Callable[[Sender, M], None]) -> None:
        """Deliver one-way messages of a kind. A handler raises TrustError for a malformed one."""
        self._messages[kind] = handler

    def serve(self, kind: type[Request[A]], handler: Callable[[Sender, Any], A | Awaitable[A]]) -> None:
        """Answer requests of a kind. A handler raises PeerError to refuse with a code and words."""
        self._requests.on(kind, handler)

    def on_broken(self, listener: Callable[[int], None]) -> None:
        """Call with the machine whose consensus connection broke, of those that are kept dialled."""
        self._on_broken.append(listener)

    def set_peers(self, peers: Mapping[int, Peer]) -> None:
        """The other machines and where they are; connections to those that are gone or moved are closed."""
        for machine, peer in list(self._peers.items()):
            if peers.get(machine) != peer:
                self._hang_up(machine)
        self._peers = dict(peers)
        self.keep_dialled(self._kept)
        for machine in {*self._dialers, *self._callers}:
            self._dial_at_once(machine)

    def keep_dialled(self, machines: Sequence[int]) -> None:
        """Connect to these without waiting for a first message, which would be lost: the voters."""
        self._kept = tuple(machines)
        for machine in self._kept:
            socket = self._dialer(machine)
            if socket is not None:
                self._watch.add(machine, socket)

    def _dial_kept(self) -> None:
        self.keep_dialled(self._kept)

    async def rebind(self, *ports: str) -> None:
        """Drop every incoming connection (of these ports alone, where any are named)."""
        for name in ports or (CONSENSUS, FILES):
            await self._listeners[name].rebind()

    def disconnect(self, key: bytes, *, may_rebind: bool = True) -> None:
        """Close the incoming connections of this CURVE key.

        Args:
            may_rebind: Windows can close a connection only by rebinding its port, after which the other
                peers reconnect. If False, the connection stays open there until its next message.
        """
        self._headers.pop(key, None)
        for port, connections in self._incoming.items():
            if connections.close(key) or not may_rebind:
                continue
            if port not in self._rebinds or self._rebinds[port].done():
                task = self._rebinds[port] = self._loop.create_task(self.rebind(port))
                self._tasks.add(task)
                task.add_done_callback(self._tasks.discard)

    def charge(self, machine: int, *, commands: int = 0, thread_s: float = 0.0) -> None:
        """Add forwarded commands, or CPU seconds spent outside a message handler, to a peer's costs."""
        peer = self._peers.get(machine)
        if peer is not None:
            self.costs.charge(peer.curve_public, commands, thread_s)

    def shut_out(self, key: bytes) -> None:
        """Disconnect the owner of this CURVE key and ban it temporarily."""
        machine = self.admission.machine(key)
        self.dropped.note(EXCESSIVE, machine)
        self.admission.shut_out(key, self.timeouts.peer_ban_s)
        if machine is not None:
            self._hang_up(machine)
            self._redials[machine] = self._loop.call_later(self.timeouts.peer_ban_s, self._dial_kept)
        self.disconnect(key)

    async def connect_anew(self) -> None:
        """Drop every connection, those that this machine made as well."""
        for machine in self._peers:
            self._hang_up(machine)
        self.keep_dialled(self._kept)
        await self.rebind()

    @property
    def peers(self) -> Mapping[int, Peer]:
        return self._peers

    def run_of(self, machine: int) -> Header | None:
        """The header that a machine was last heard with, in this run of ours."""
        known = self._runs.get(machine)
        return known[0] if known else None

    def latest_run(self, sender: Sender) -> Run:
        """The latest run of a machine that asks how it stands; noted where it asks from an earlier disk."""
        if sender.superseded:
            self.runs.was_set_back(sender.machine, sender.header.nonce)
        run = self.runs.of(sender.machine)
        assert run is not None, "this very message was judged"
        return run

    def last_heard_ms(self, machine: int) -> int | None:
        """When a message of that machine last came, ms UTC by the clock as it is now."""
        known = self._runs.get(machine)
        return self._now_ms() - int((self._loop.time() - known[1]) * 1000) if known else None

    def heard_within(self, machine: int, seconds: float) -> bool:
        """Whether a message of that machine came in these last seconds, whatever the wall clock did."""
        known = self._runs.get(machine)
        return known is not None and self._loop.time() - known[1] <= seconds

    def is_set_back(self, machine: int) -> bool:
        """Whether that machine spoke a moment ago from an earlier disk, and so counts for nothing."""
        heard = self._superseded_at.get(machine)
        return heard is not None and self._loop.time() - heard <= ONLINE_MS / 1000

    def is_online(self, machine: int) -> bool:
        """Whether a message of that machine came a moment ago."""
        return self.heard_within(machine, ONLINE_MS / 1000)

    def online(self) -> Sequence[int]:
        """The machines that were heard a moment ago."""
        return [machine for machine in self._peers if self.is_online(machine)]

    async def close(self) -> None:
        """Close all sockets and end what is being served."""
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks, return_exceptions=True)
        for machine in list(self._peers):
            self._hang_up(machine)
        for listening in self._listeners.values():
            listening.close()

    # --- sending ---

    def send(self, machine: int, message: Message) -> bool:
        """Send a one-way message; False where it cannot leave now (no connection, queue full, unknown
        machine). One that goes to several machines is encoded once."""
        if message is not self._encoded[0]:
            self._encoded = message, encode(message)
        socket = self._dialers.get(machine) or self._dialer(machine)
        if socket is None:
            return False
        version = self.protocols.spoken_with(machine)
        if version is None:  # the header goes alone: the other may not have heard yet that there is none
            frames = self._frames[self.protocols.own[0]], b""
        else:
            frames = self._frames[version], self._encoded[1]
        if not send(socket, frames) or version is None:
            self.dropped["not sent"] += 1
            return False
        return True

    def _dialer(self, machine: int) -> zmq.Socket[bytes] | None:
        """The consensus connection to a machine, begun if need be; None while nobody knows where it is."""
        socket = self._dialers.get(machine)
        peer = self._peers.get(machine)
        if peer is None or self.admission.is_shut_out(peer.curve_public):
            return None
        if socket is None and self._header is not None:
            try:
                socket = dialer(
                    self.context,
                    self._identity.curve,
                    peer.curve_public,
                    f"tcp://{peer.host}:{peer.port}",
                    high_water=CONSENSUS_QUEUE,
                    probe=True,
                )
            except PeerError:
                self.dropped["no address"] += 1
                return None
            self._dialers[machine] = socket
            self._dialled[machine] = self._loop.time()
        return socket

    async def request(self, machine: int, request: Request[A], timeout_s: float) -> A:
        """Ask a machine on its files port, or this one itself. Raises PeerError: `unreachable`, `timeout`, or
        the code it refused with."""
        if self._header is not None and machine == self._header.machine:
            answer = self._requests.of(request)(Sender(machine, 0, self._header), request)
            return await answer if isinstance(answer, Awaitable) else answer
        caller = self._callers.get(machine)
        if caller is None:
            peer = self._peers.get(machine)
            if peer is None or self._header is None:
                raise PeerError("unreachable", f"Machine {machine} is not known here")
            if self.admission.is_shut_out(peer.curve_public):
                raise PeerError("unreachable", f"Machine {machine} is shut out here")
            caller = Caller(
                self.context,
                self._loop,
                self._identity.curve,
                peer.curve_public,
                f"tcp://{peer.host}:{peer.files_port}",
            )
            self._callers[machine] = caller
        version = self.protocols.spoken_with(machine)
        if version is None:
            words = sentence(machine, self.protocols.apart[machine], self.protocols.own)
            raise PeerError("no_common_protocol", words)
        return await caller.request(self._frames[version], request, timeout_s)

    def _dial_at_once(self, machine: int) -> None:
        """Dial anew if there is no connection: the machine is there (it has connected to us), or it may know
        us by now (libzmq takes a refusal as final). Not twice a second, but then a little later: two machines
        that answer each other's dialling by dialling would never get through."""
        peer = self._peers.get(machine)
        pending = self._redials.pop(machine, None)
        if pending is not None:
            pending.cancel()
        if peer is None:
            return
        now = self._loop.time()
        due = self._dialled.get(machine, 0.0) + REDIAL_S
        if now < due:
            self._redials[machine] = self._loop.call_at(due, self._dial_at_once, machine)
            return
        self._dialled[machine] = now
        socket = self._dialers.get(machine)
        if socket is not None and not events(socket) & zmq.POLLOUT:
            socket.disconnect(f"tcp://{peer.host}:{peer.port}")
            socket.connect(f"tcp://{peer.host}:{peer.port}")
        caller = self._callers.get(machine)
        if caller is not None:
            caller.dial_at_once()

    def _hang_up(self, machine: int) -> None:
        pending = self._redials.pop(machine, None)
        if pending is not None:
            pending.cancel()
        self._watch.remove(machine)
        socket = self._dialers.pop(machine, None)
        if socket is not None:
            socket.close(linger=0)
        caller = self._callers.pop(machine, None)
        if caller is not None:
            caller.close()

    # --- receiving ---

    def _receive_message(self, listening: Listener) -> None:
        frames = listening.receive()
        began, key = time.thread_time(), _key(frames)
        try:
            self._deliver(key, frames)
        except TrustError:
            self.dropped.note(MALFORMED, self.admission.machine(key))
        except Exception:
            self.dropped["failed"] += 1
            _log.exception("a message of a peer could not be handled")
        self.costs.add(key, sum(map(len, frames)), time.thread_time() - began)

    def _deliver(self, key: bytes, frames: list[zmq.Frame]) -> None:
        """Give a message to whom it is for. Raises TrustError for a malformed one."""
        sender = self._sender(CONSENSUS, key, frames)
        if sender is None:
            return
        if sender.token:
            self.dropped[OUT_OF_PLACE] += 1
            return
        if sender.superseded:
            self.dropped[SUPERSEDED] += 1
            return
        message: Message = decode(Message, frames[2].bytes, limit=MAX_MESSAGE)
        handler = self._messages.get(type(message))
        if handler is None:
            self.dropped["not expected"] += 1
        else:
            handler(sender, message)

    def _receive_request(self, listening: Listener) -> None:
        frames = listening.receive()
        began, key = time.thread_time(), _key(frames)
        try:
            sender = self._sender(FILES, key, frames)
            asked = decode(Call, frames[2].bytes, limit=MAX_MESSAGE) if sender is not None else None
        except TrustError:
            self.dropped.note(MALFORMED, self.admission.machine(key))
            sender = asked = None
        self.costs.add(key, sum(map(len, frames)), time.thread_time() - began)
        if sender is None or asked is None:
            return
        if self._served[key] >= SERVED_PER_PEER:
            self.dropped["too many requests"] += 1
            return
        self._served[key] += 1
        answering = partial(self._answer, listening, frames[0].bytes, key, sender, asked)
        task = self._loop.create_task(self.costs.of(key, answering))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    def _sender(self, port: str, key: bytes, frames: list[zmq.Frame]) -> Sender | None:
        """Who sent this with that key, None where it is dropped. Raises WireError for a malformed header."""
        self._incoming[port].record(key, frames)
        machine = self.admission.machine(key) or 0
        token = 0 if machine else self.admission.token(key) or 0
        if not (machine or token) or self.admission.is_shut_out(key):
            self.dropped["not a member"] += 1
            self.disconnect(key)
            return None
        if len(frames) == 2 and not len(frames[1]):  # the probe of a new connection
            return None
        if len(frames) != 3 or self._header is None:
            raise WireError("A message has a header and a body.")
        frame = frames[1].bytes
        known = self._headers.get(key)
        if known is not None and known[0] == frame:
            header = known[1]
        else:
            header = decode(Header, frame[1:], limit=256)
            if machine and header.machine == machine and header.cluster_id == self._header.cluster_id:
                self.protocols.heard(machine, (header.lowest, header.highest))
            if not self.protocols.knows(frame[0]):
                self.dropped.note(UNKNOWN_VERSION, machine)
                return None
            self._headers[key] = frame, header  # bounded: one for each admitted key
        if header.cluster_id != self._header.cluster_id:
            self.dropped.note(OTHER_SCHOOL, machine)
        elif header.machine != machine:
            self.dropped.note(OTHER_MACHINE, machine)
        elif (header.epoch, header.began) != (self._header.epoch, self._header.began) and not token:
            self.dropped.note(OTHER_EPOCH, machine)
        else:
            late = bool(machine) and not self._is_latest(machine, header)
            return Sender(machine, token, header, late, frame[0])
        return None

    def _is_latest(self, machine: int, header: Header) -> bool:
        """Keep whose run this is, and when it was heard; False for one that a later run has superseded."""
        known = self._runs.get(machine)
        if known is None or known[0] is not header:
            run = Run(header.incarnation, header.boot, header.nonce, header.confirmed)
            if self.runs.judge(machine, run) is RunVerdict.SUPERSEDED:
                self._superseded_at[machine] = self._loop.time()
                return False
            if known is None or known[0].nonce != header.nonce:
                self._runs[machine] = header, self._loop.time()
                if known is not None:
                    self._hang_up(machine)  # it restarted: what was under way to its earlier run is lost
                    self.keep_dialled(self._kept)
        self._runs[machine] = header, self._loop.time()
        return True

    async def _answer(
        self, listening: Listener, route: bytes, key: bytes, sender: Sender, asked: Call
    ) -> None:
        number = asked.number
        try:
            answer = reply(number, await self._carry_out(sender, asked.request))
        except RequestRefused as error:
            answer = refuse(number, error.code, str(error))
        except UnknownRequest as error:
            answer = refuse(number, "unknown_verb", str(error))
        except (TrustError, ValueError) as error:
            self.dropped.note(MALFORMED, sender.machine)
            answer = refuse(number, "malformed", str(error))
        except Exception:
            self.dropped["failed"] += 1
            _log.exception("a request of a peer failed")
            answer = refuse(number, "failed", "The other machine could not do this; its log says why")
        finally:
            self._served[key] -= 1
            if not self._served[key]:
                del self._served[key]
        if not await listening.send((route, self._frames[sender.version], answer)):
            self.dropped["not sent"] += 1

    async def _carry_out(self, sender: Sender, raw: Raw) -> Any:
        """The answer to a request. Raises PeerError where this sender may not ask it."""
        request, handler = self._requests.read(raw)
        if sender.token and not isinstance(request, NOTICES if sender.token == NOTICES_KEY else JOINING):
            self.dropped[OUT_OF_PLACE] += 1
            raise PeerError("not_allowed", "This key may not ask that")
        if sender.superseded and not isinstance(request, SUPERSEDED_MAY):
            raise PeerError("superseded", "A later run of the machine that asks is known here")
        answer = handler(sender, request)
        return await answer if isinstance(answer, Awaitable) else answer


def _key(frames: list[zmq.Frame]) -> bytes:
    """The CURVE key that libzmq authenticated for this message."""
    return bytes.fromhex(cast(str, frames[-1].get("User-Id")))

"""A signed-in person: the only place where keys are in memory, and the way every write takes."""

import asyncio
import contextlib
import time
from collections import defaultdict
from collections.abc import AsyncGenerator, Callable
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from msgspec import structs

from lms_desktop.client.checkpoint import Checkpoints
from lms_desktop.client.drafts import Drafts
from lms_desktop.client.errors import BadInput, NodeRefused, Refused, SignedOut, SignInFailed
from lms_desktop.client.link import Event, Link, LinkChanged, R
from lms_desktop.client.passphrase import unwrap_keys
from lms_desktop.client.pin import Pin
from lms_desktop.client.sealed import Opener
from lms_desktop.protocol.local import (
    CarryOut,
    Drop,
    GetDecision,
    ItemChanged,
    ItemState,
    ListOutbox,
    NodeStatus,
    Ordered,
    OutboxItem,
    Status,
    Submit,
)
from lms_desktop.protocol.peers import MAX_LABEL
from lms_desktop.school import outcomes
from lms_desktop.school.ledger import Checkpoint
from lms_desktop.school.people import KeysRow
from lms_desktop.school.people import Role as Role
from lms_desktop.school.queries import Arguments
from lms_desktop.school.schema import Command, CommandError, reference
from lms_desktop.school.school import SchoolRow, Void
from lms_desktop.translation import _
from lms_desktop.trust.envelope import LANE_BYTES, Envelope
from lms_desktop.trust.keyring import PersonKeys
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.trust.sealing import SealingContext
from lms_desktop.trust.signed import Order
from lms_desktop.trust.wire import encode

_REASK_S = 2.0


@dataclass(frozen=True, slots=True)
class Person:
    """Who is signed in: the principal's number, and which of the person's key pairs is in use."""

    number: int
    login: str
    name: str
    role: Role
    key: int


@dataclass(frozen=True, slots=True)
class School:
    """The school that this machine belongs to; `zone` is an IANA name such as Europe/Paris; `student_pins`:
    students too may unlock by a PIN; `care`: what a child in danger reads, if the school has set it."""

    cluster_id: bytes
    name: str
    zone: str
    student_pins: bool = False
    care: str = ""


@dataclass(frozen=True, slots=True)
class LanePlace:
    """Where a command will stand: known before it is signed, so that sealed items can be bound to it."""

    author: int
    lane: bytes
    seq: int

    @property
    def reference(self) -> int:
        """The number of what the command at this place makes."""
        return reference(self.author, self.lane, self.seq)

    def context(self, kind: str, course: int, assignment: int) -> SealingContext:
        """The context of an item sealed in the command at this place."""
        return SealingContext(kind, course, assignment, self.author, self.lane, self.seq)


@dataclass(frozen=True, slots=True)
class Sent:
    """A write handed over: decided by the class, or kept on this computer until it can be (`waiting`).

    `made` is the number of what the command makes (course, assignment, submission, ...), known at once.
    """

    item: OutboxItem
    made: int

    @property
    def waiting(self) -> bool:
        """True while the class has not decided; the item takes effect once, later, by itself."""
        return not self.item.state.settled


class Session:
    """One person, signed in at this machine. Made by `signin`; used from one asyncio loop.

    Without `keys` it begins locked: what needs none can be asked while `open` derives them.
    """

    def __init__(
        self, link: Link, school: School, person: Person, keys: PersonKeys | None, user_data: Path
    ) -> None:
        self.link = link
        self.cluster_id = school.cluster_id
        self.school = school.name
        self.zone = school.zone
        self.student_pins = school.student_pins
        self.care = school.care
        self.person = person
        self._keys = keys
        self._derived = asyncio.Event()
        if keys is not None:
            self._derived.set()
        self._pin: Pin | None = None
        self._has_signed = False
        self._signed: OutboxItem | None = None
        self.checkpoints = Checkpoints(link, school.cluster_id, user_data)
        """How far this person has seen the school."""
        self.private = user_data / "private" / str(person.number)
        """The folder of what this person has in the clear for a while (`client.private`)."""
        self._drafts_folder = user_data / "drafts" / school.cluster_id.hex()[:16] / str(person.number)
        self._lane = random_bytes(LANE_BYTES)
        self._seq = 0
        self._writing = asyncio.Lock()
        self._opener: Opener | None = None
        self._unsubscribers: list[Callable[[], None]] = []
        self._on_lock: list[Callable[[], None]] = []
        self._signed_out = False
        self.written: dict[tuple[str, int, int], int] = {}
        """What this session last wrote about (kind, assignment, student), decided or waiting."""
        self.grading: defaultdict[tuple[int, int], asyncio.Lock] = defaultdict(asyncio.Lock)
        """Held while a grade of (assignment, student) is sent: the next one must name it."""
        self.decided: dict[tuple[int, int], tuple[int, Any]] = {}
        """The last override of this session about (assignment, student): its number, and its content."""
        self.edits: dict[int, tuple[int, Any]] = {}
        """By the version that the person saw: the newest that this session knows of, and its content
        (`courses.versions`)."""

    # -- keys ------------------------------------------------------------------------------------------------

    @property
    def locked(self) -> bool:
        """True while no keys are in memory."""
        return self._keys is None

    @property
    def keys(self) -> PersonKeys:
        """The person's keys. Raises SignedOut."""
        if self._keys is None:
            raise SignedOut(
                _("You are signed out.") if self._signed_out else _("This seat is locked."),
                next_step=_("Enter your passphrase to go on."),
            )
        return self._keys

    @property
    def opener(self) -> Opener:
        """Opens what is sealed to the person. Raises SignedOut."""
        keys = self.keys
        if self._opener is None:
            self._opener = Opener(self.link, self.cluster_id, self.person.number, keys, self.person.key)
        return self._opener

    @property
    def drafts(self) -> Drafts:
        """The person's sealed drafts on this computer. Raises SignedOut."""
        return Drafts(self._drafts_folder, self.keys.sealing.seed)

    def lock(self) -> None:
        """Let go of the keys, and of the course keys opened with them, until `unlock`; the person stays."""
        self._keys = None
        self._opener = None
        for callback in list(self._on_lock):
            callback()

    def on_lock(self, callback: Callable[[], None]) -> Callable[[], None]:
        """Call back whenever the keys go, by a lock or a sign-out; returns the function that ends this."""
        self._on_lock.append(callback)
        return lambda: self._on_lock.remove(callback)

    async def ready(self) -> None:
        """Wait for keys that are being derived. Raises SignedOut where none come."""
        if self._keys is None:
            await self._derived.wait()
        _ = self.keys

    @property
    def may_have_pin(self) -> bool:
        """Whether the school lets this person unlock by a PIN."""
        return self.person.role is not Role.STUDENT or self.student_pins

    @property
    def has_pin(self) -> bool:
        """Whether a PIN unlocks this session."""
        return self._pin is not None

    def choose_pin(self, digits: str) -> None:
        """Let a PIN unlock this session until it ends; an empty one ends that. Raises BadInput, SignedOut."""
        self._pin = Pin(digits, self.keys) if digits else None

    async def unlock(self, *, passphrase: str) -> None:
        """Bring the keys back, by the passphrase or the PIN. Raises SignInFailed, and SignedOut once signed
        out."""
        if self._signed_out:
            raise SignedOut(_("You are signed out."), next_step=_("Sign in again."))
        found = await self.link.query(KeysRow, "keys", self.person.number)
        if not found:
            raise SignInFailed(
                _("This account is not on this computer yet."), next_step=_("Wait a moment and try again.")
            )
        row = found[0]
        await self.look_at_school()
        if row.key != self.person.key or not row.active:
            self._pin = None  # the keys behind it count no more
        if self._pin is not None and passphrase.isdecimal():
            try:
                self._keys = self._pin.open(passphrase)
            finally:
                if self._pin.ended:
                    self._pin = None
        else:
            await self.open(row, passphrase)

    async def open(self, row: KeysRow, passphrase: str) -> None:
        """Unwrap the keys of the person's row. Raises SignInFailed, and SignedOut once signed out."""
        try:
            keys = await unwrap_keys(self.cluster_id, row, passphrase)
            if self._signed_out:  # meanwhile: the keys must not come back
                raise SignedOut(_("You are signed out."), next_step=_("Sign in again."))
            self._keys = keys
            self.person = replace(self.person, key=row.key)
        finally:
            self._derived.set()

    def sign_out(self) -> None:
        """Lock for good and end this session's subscriptions; what waits in the outbox goes on by itself."""
        self._signed_out = True
        self._pin = None
        self.lock()
        for unsubscribe in self._unsubscribers:
            unsubscribe()
        self._unsubscribers.clear()

    # -- reading ---------------------------------------------------------------------------------------------

    async def query(self, row: type[R], name: str, *arguments: Arguments) -> list[R]:
        """A query of `school.queries`, answered from this machine's own tables."""
        return await self.link.query(row, name, *arguments)

    async def look_at_school(self) -> None:
        """Take over the school's present settings."""
        (row,) = await self.query(SchoolRow, "school")
        self.school, self.zone, self.student_pins, self.care = row.name, row.zone, row.student_pins, row.care
        if not self.may_have_pin:
            self._pin = None

    async def status(self) -> NodeStatus:
        """Where this machine's node stands."""
        return await self.link.call(Status())

    async def now_ms(self) -> int:
        """The present time in UTC ms by the class's clock, never before its last stamp."""
        status = await self.status()
        return max(int(time.time() * 1000) + status.ahead_ms, status.stamp_ms)

    def subscribe(self, callback: Callable[[Event], None]) -> Callable[[], None]:
        """As Link.subscribe, ended by sign_out. The callback runs on the link's thread: hand over at once."""
        unsubscribe = self.link.subscribe(callback)
        self._unsubscribers.append(unsubscribe)
        return unsubscribe

    # -- writing ---------------------------------------------------------------------------------------------

    async def send(
        self, what: Command | Callable[[LanePlace], Command], *, label: str, wait_s: float | None = None
    ) -> Sent:
        """Sign a command at the next place of this session's lane, hand it over, wait for the decision.

        `what` is the command, or the function that makes it for its place (where sealed items are bound to
        it). Raises Refused, NodeUnreachable (not saved), BadInput for a field that no replica would take.
        Past `wait_s` (default: the link's `commit_s`) the result is `waiting`.
        """
        keys = self.keys
        async with self._writing:
            place = LanePlace(self.person.number, self._lane, self._seq)
            envelope = self.sign(keys, place, what if isinstance(what, Command) else what(place))
            try:
                item = await self.hand_over(envelope, None, label)
            except BaseException:
                # It may or may not have been saved: a new lane, so that nothing later waits for it.
                self._lane, self._seq = random_bytes(LANE_BYTES), 0
                raise
            self._seq += 1
        return Sent(await self.outcome(item, label, wait_s=wait_s), place.reference)

    async def outcome(self, item: OutboxItem, label: str, *, wait_s: float | None = None) -> OutboxItem:
        """What was handed over, once the class has decided, or as it stands past `wait_s`. Raises Refused."""
        quorum_s = self.link.timeouts.quorum_s
        if wait_s is None:
            wait_s = self.link.timeouts.commit_s
        item = await self.follow(item, until=ItemState.ACCEPTED, timeout_s=min(wait_s, quorum_s))
        if not item.state.settled and wait_s > quorum_s and (await self.status()).quorum:
            item = await self.follow(item, until=ItemState.ACCEPTED, timeout_s=wait_s - quorum_s)
        if item.state is ItemState.REFUSED:
            raise refusal(item, label)
        return item

    def sign(self, keys: PersonKeys, place: LanePlace, command: Command) -> Envelope:
        """The signed envelope of a command at a place. Raises BadInput."""
        return sign_command(self.cluster_id, keys, place, command)

    async def sign_checkpoint(self) -> None:
        """Staff say into the ledger how far they saw it, at sign-in, unless somebody did so within a day.
        Called again, this looks at what became of it."""
        if self.person.role is not Role.STUDENT and not self._has_signed:
            self._has_signed = True
            seen = await self.checkpoints.due(await self.now_ms())
            if seen is not None:
                keys, place = self.keys, self.new_place()
                envelope = self.sign(keys, place, Checkpoint(seen.epoch, seen.index, seen.head))
                self._signed = await self.hand_over(envelope, None, _("Checkpoint of the records"))
        if self._signed is not None:
            self._signed = await self._look_up(self._signed)
            if self._signed.state.settled:
                self.checkpoints.settled(self._signed)
                self._signed = None

    def new_place(self) -> LanePlace:
        """The first place of a lane of its own: nothing else that this person writes waits for it."""
        return LanePlace(self.person.number, random_bytes(LANE_BYTES), 0)

    async def hand_over(self, envelope: Envelope, manifest: bytes | None, label: str) -> OutboxItem:
        """Give an envelope to the node, which answers once it is durable in its outbox."""
        await self.checkpoints.refuse_if_older()
        if len(label) > MAX_LABEL:
            label = label[: MAX_LABEL - 1] + "…"
        return await self.link.call(
            Submit(envelope.raw, manifest, label), timeout_s=self.link.timeouts.outbox_s
        )

    async def pending(self) -> tuple[OutboxItem, ...]:
        """This person's writes on this computer that are still under way to being safe."""
        return tuple(
            item
            for item in await self.outbox()
            if item.state in (ItemState.SAVED, ItemState.SENDING, ItemState.ACCEPTED) and not item.finished
        )

    async def undecided(self) -> frozenset[int]:
        """The numbers of what this person's writes make that this computer keeps until the class decides."""
        return frozenset(reference(*item.key) for item in await self.outbox() if not item.state.settled)

    async def outbox(self) -> tuple[OutboxItem, ...]:
        """Every write of this person that this computer still lists."""
        return await self.link.call(ListOutbox(self.person.number))

    async def follow(
        self,
        item: OutboxItem,
        *,
        until: ItemState,
        timeout_s: float,
        on_change: Callable[[OutboxItem], None] | None = None,
    ) -> OutboxItem:
        """Wait until an item is as far as `until`, refused, or the deadline; returns it as it then stands."""
        try:
            async with asyncio.timeout(timeout_s), contextlib.aclosing(self._changes(item)) as changes:
                async for item in changes:
                    if on_change is not None:
                        on_change(item)
                    if _reached(item.state, until):
                        break
        except TimeoutError:
            pass
        return item

    async def drop(self, item: OutboxItem) -> OutboxItem:
        """Take back an item that the class has not accepted: signs a void in its place."""
        place = LanePlace(item.author, item.lane, item.seq)
        envelope = self.sign(self.keys, place, Void())
        return await self.link.call(Drop(envelope.raw))

    async def order(self, request: Ordered) -> None:
        """Ask this machine's node for what an administrator alone may ask, such as to stop."""
        node = await self.link.hello()
        if node.machine is None:
            raise NodeRefused("not_ready", _("This machine belongs to no school."))
        order = Order(self.person.number, node.machine, node.nonce, encode(request))
        await self.link.call(CarryOut(order.sign(self.cluster_id, self.keys.signing).raw))

    async def _look_up(self, item: OutboxItem) -> OutboxItem:
        """The item as this computer lists it; what is decided and needs no more care is listed no longer."""
        for listed in await self.outbox():
            if listed.key == item.key:
                return listed
        decided = await self.link.call(GetDecision(*item.key))
        if decided is None:
            return item
        code = decided.code
        state = ItemState.REFUSED if code else ItemState.ACCEPTED
        if (
            not code and item.manifest is not None
        ):  # an accepted file is listed until it is safe: this was a void
            state = ItemState.DROPPED
        return structs.replace(item, state=state, code=code, index=decided.index, stamp_ms=decided.stamp_ms)

    async def _changes(self, item: OutboxItem) -> AsyncGenerator[OutboxItem, None]:
        """The item's present form, then each newer one; asks anew when the link was lost or stays silent."""
        loop = asyncio.get_running_loop()
        events: asyncio.Queue[Event] = asyncio.Queue()

        def hand(event: Event) -> None:
            mine = isinstance(event, ItemChanged) and event.item.key == item.key
            if mine or isinstance(event, LinkChanged):
                with contextlib.suppress(RuntimeError):  # the loop of a closing app
                    loop.call_soon_threadsafe(events.put_nowait, event)

        unsubscribe = self.link.subscribe(hand)
        try:
            yield item
            while True:
                item = await self._look_up(item)
                yield item
                while True:
                    try:
                        async with asyncio.timeout(_REASK_S):
                            event = await events.get()
                    except TimeoutError:
                        break
                    if not isinstance(event, ItemChanged):
                        break
                    item = event.item
                    yield item
        finally:
            unsubscribe()


def sign_command(cluster_id: bytes, keys: PersonKeys, place: LanePlace, command: Command) -> Envelope:
    """The signed envelope of a command at a place. Raises BadInput for a field that no replica would take."""
    try:
        body = command.body()
    except CommandError as error:
        raise BadInput(
            f"{error}.".capitalize(), where=error.field, next_step=_("Correct it and try again.")
        ) from error
    return Envelope(place.author, place.lane, place.seq, command.KIND, body).sign(cluster_id, keys.signing)


def refusal(item: OutboxItem, label: str) -> Refused:
    """The error of an item that the class refused."""
    code = item.code if item.code is not None else int(outcomes.Outcome.INVALID)
    return Refused(code, outcomes.sentence(code), where=label)


_ORDER = (ItemState.SAVED, ItemState.SENDING, ItemState.ACCEPTED, ItemState.SAFE)


def _reached(state: ItemState, until: ItemState) -> bool:
    return state not in _ORDER or _ORDER.index(state) >= _ORDER.index(until)

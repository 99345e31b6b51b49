"""Held copies: while the school cannot write, what people wrote here lies sealed on other machines too.

A machine that has no leader gives each open item of its own outbox to up to two machines that it reaches.
They keep it apart from their own (`held/outbox.db`, of the same form), and fetch its sealed file. Once the
class writes again and an item has no outcome after 30 s, its holder hands it in itself, as it is: the
author's signature, lane and time are in it, so it takes effect once, whoever brings it. What its author takes
back meanwhile is taken back from every holder: the signed void goes to each, and stands in its place.

Only what a person of the school signed is held, only while this machine knows no leader either, and only so
much of one author, because whoever gives it may be anybody. What is never taken (its lane has a gap) is let
go of after two weeks, once it was tried for ten minutes.
"""

import asyncio
import logging
from collections.abc import Callable, Sequence
from typing import Final

from lms_desktop.node.blobs.swarm import Swarm
from lms_desktop.node.consensus.host import Host
from lms_desktop.node.consensus.proposals import Proposals
from lms_desktop.node.errors import NodeError, PeerError
from lms_desktop.node.ledger.erasing import file_of
from lms_desktop.node.ledger.lanes import Key
from lms_desktop.node.links.transport import Sender
from lms_desktop.node.machine.loop import end, to_beat
from lms_desktop.node.work.delivery import Delivery
from lms_desktop.node.work.keeping import Keeping
from lms_desktop.node.work.outbox import Outbox
from lms_desktop.node.work.outbox_file import Item
from lms_desktop.protocol.peers import Hold
from lms_desktop.school.people import person_key
from lms_desktop.school.school import Void
from lms_desktop.school.submissions import Submission
from lms_desktop.trust.envelope import MAX_TICKETS, Envelope

COPIES: Final = 2
ANSWER_S: Final = 5.0
MAX_ITEMS: Final = 256
MAX_OF_AUTHOR: Final = 32
MAX_BYTES: Final = 2 << 30
MAX_BYTES_OF_AUTHOR: Final = 1 << 30
FOLDER: Final = "held"
_log = logging.getLogger(__name__)


class Holding:
    """Both sides for one node: gives what its own outbox holds, and keeps what others gave. `tell` is called
    with an own item that one more machine holds."""

    def __init__(
        self,
        host: Host,
        swarm: Swarm,
        outbox: Outbox,
        proposals: Proposals,
        keeping: Keeping,
        tell: Callable[[Item], None],
    ) -> None:
        folder = outbox.folder / FOLDER
        folder.mkdir(mode=0o700, exist_ok=True)
        self._held = Outbox.open(folder, now_ms=host.clock.utc_ms)
        self._host = host
        self._ledger = host.ledger
        self._links = host.links
        self._swarm = swarm
        self._outbox = outbox
        self._keeping = keeping
        self._tell = tell
        self._delivery = Delivery(
            self._held, host, proposals, keeping, lambda item: None, gap_ms=host.timeouts.handoff_retention_ms
        )
        self._taking: dict[Key, Envelope] = {}
        self._seen: set[Key] = set()
        self._led_since: float | None = None
        self._task: asyncio.Task[None] | None = None
        host.links.serve(Hold, self._take)

    def start(self) -> None:
        """Begin to look, once a second, whether the class can write."""
        self._delivery.start()
        self._task = asyncio.get_running_loop().create_task(self._run())

    async def close(self) -> None:
        """Stop; what is held stays."""
        await end(self._task)
        self._delivery.close()
        await self._held.close()

    def files(self) -> set[bytes]:
        """The manifests of the files that are held for others."""
        return {item.manifest for item in self._held.items.values() if item.manifest is not None}

    async def _run(self) -> None:
        loop = asyncio.get_running_loop()
        while True:
            await asyncio.sleep(to_beat(self._host.timeouts.handoff_interval_s))
            try:
                if self._host.leader is None:
                    self._led_since = None
                    await self._give()
                else:
                    self._led_since = self._led_since or loop.time()
                    await self._hand_in(loop.time() - self._led_since)
            except NodeError as error:
                _log.info("held copies have to wait: %s", error)
            except Exception:  # a disk that fails now may not a second later
                _log.exception("held copies have to wait")

    # --- giving ---

    async def _give(self) -> None:
        for item in [item for item in self._outbox.items.values() if item.open]:
            for machine in self._links.online():
                if machine in item.copies or (len(item.copies) >= COPIES and machine not in item.recalled):
                    continue
                if await self._give_to(machine, item):
                    item.copies.add(machine)
                    self._tell(item)

    async def _give_to(self, machine: int, item: Item) -> bool:
        tickets = tuple(sorted(item.tickets.items())[:MAX_TICKETS])
        copy = Hold(item.envelope.raw, item.manifest, item.label, tickets)
        try:
            return await self._links.request(machine, copy, ANSWER_S)
        except PeerError as error:
            _log.info("machine %d holds no copy: %s", machine, error)
            return False

    # --- holding ---

    async def _take(self, sender: Sender, asked: Hold) -> bool:
        envelope, manifest = Envelope.parse(asked.envelope), asked.manifest
        if self._host.leader is not None:
            raise PeerError("not_needed", "The school can write: hand it in")
        self._check(envelope, manifest)
        genuine = {
            keeper: ticket
            for keeper, ticket in asked.tickets
            if self._keeping.is_ticket(envelope, keeper, ticket)
        }
        item = Item(envelope, manifest, asked.label, self._host.clock.utc_ms(), genuine)
        held = self._held.items.get(item.key)
        if held is not None and held.envelope.raw != envelope.raw:
            if envelope.kind != Void.KIND or not held.open:
                raise PeerError("seq_used", "Another command of this place in its lane is held")
            await self._held.save(item, lambda: True, replaces=held)
            self._delivery.leave(held)
            return True
        if held is not None or self._ledger.outcome(*item.key) is not None:
            return True
        if item.key in self._taking:
            return False
        self._refuse_too_much(envelope)
        self._taking[item.key] = envelope
        try:
            if manifest is not None and not await self._fetched(manifest, sender.machine):
                return False
            await self._held.save(item, lambda: True)
        finally:
            del self._taking[item.key]
        _log.info("holds %d of others, the last of machine %d", len(self._held.items), sender.machine)
        return True

    def _check(self, envelope: Envelope, manifest: bytes | None) -> None:
        """Raise PeerError unless an active person signed this, and it brings this file."""
        if person_key(self._ledger.db, envelope.author) is None or not self._ledger.is_signed(envelope):
            raise PeerError("bad_signature", "No person of this school signed this")
        brought = (file_of(envelope) or (None,))[0]
        if brought != manifest and (manifest is not None or envelope.kind == Submission.KIND):
            raise PeerError("wrong_file", "The command does not bring this file")

    async def _fetched(self, manifest: bytes, source: int) -> bool:
        """Whether the file is here by now, which the machine that gives the item has. Raises NodeError."""
        transfer = self._swarm.start(manifest, lambda: [source])
        await asyncio.wait({transfer.task}, timeout=ANSWER_S / 2)
        if not transfer.task.done():
            return False
        transfer.task.result()
        return True

    def _refuse_too_much(self, envelope: Envelope) -> None:
        held = [item.envelope for item in self._held.items.values()] + list(self._taking.values())
        own = [each for each in held if each.author == envelope.author]
        if (
            len(held) >= MAX_ITEMS
            or len(own) >= MAX_OF_AUTHOR
            or _size([*held, envelope]) > MAX_BYTES
            or _size([*own, envelope]) > MAX_BYTES_OF_AUTHOR
        ):
            raise PeerError("busy", "This machine holds as much for others as it can")

    async def _hand_in(self, led_s: float) -> None:
        """Let go of what has its outcome, for good: it may be erased since; bring in what nobody else did."""
        over = self._seen - self._held.items.keys()  # the delivery saw these to their end
        for item in self._held.items.values():
            settled = not item.open or self._ledger.outcome(*item.key) is not None
            expired = self._host.clock.utc_ms() - item.queued_ms > self._host.timeouts.handoff_retention_ms
            if settled or (expired and led_s >= self._host.timeouts.handoff_expiry_delay_s):
                self._delivery.leave(item)
                over.add(item.key)
        if over:
            await self._held.erase(over)
        self._seen = set(self._held.items)
        if led_s >= self._host.timeouts.handoff_delay_s:
            self._delivery.resume()


def _size(envelopes: Sequence[Envelope]) -> int:
    """The bytes that the files of these commands may take."""
    return sum((file_of(envelope) or (b"", 0))[1] for envelope in envelopes)

"""What is planned appears at its time: a keeper to which its key was sealed opens it and publishes it.

They take turns, the leader first, whose clock stamps the entry. Whoever is off holds the others up for
a delay, and where two hand it in at once, the class takes the first. Nothing comes too early by a clock that
is ahead: the rules judge by the class's time.
"""

import asyncio
import logging
from typing import Final

from msgspec import Raw

from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.blobs.swarm import Swarm
from lms_desktop.node.consensus.host import Host
from lms_desktop.node.consensus.proposals import Proposals
from lms_desktop.node.errors import NodeError
from lms_desktop.node.links.school_file import ThisMachine
from lms_desktop.node.machine.loop import end
from lms_desktop.school import rulebook
from lms_desktop.school.drafts import DraftRow, FromDraft, Unpublished, due_drafts
from lms_desktop.school.schema import Command
from lms_desktop.trust.envelope import LANE_BYTES, Envelope, make_payload
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.manifest import PLAIN_CHUNK_BYTES, Manifest, chunk_hash
from lms_desktop.trust.primitives import SealingKey, random_bytes
from lms_desktop.trust.sealing import SealingContext, open_, open_slot
from lms_desktop.trust.wire import decode, encode

AGAIN_S: Final = 30.0
"""After it could not be opened, or was refused."""
_log = logging.getLogger(__name__)


class Planned:
    """Call `tick` every second; `close` ends it."""

    def __init__(
        self, me: ThisMachine, host: Host, store: BlobStore, swarm: Swarm, proposals: Proposals
    ) -> None:
        self._identity = me.identity
        self._school = me.school.cluster_id
        self._host = host
        self._ledger = host.ledger
        self._store = store
        self._swarm = swarm
        self._proposals = proposals
        self._turns: dict[int, float] = {}
        """When this machine looks at each draft that is due, by the loop's clock."""
        self._handed_in: dict[int, Envelope] = {}
        self._task: asyncio.Task[None] | None = None

    async def close(self) -> None:
        """Stop; the next start goes on."""
        await end(self._task)

    def tick(self) -> None:
        """What is due every second."""
        if self._host.leader is None or not (self._task is None or self._task.done()):
            return
        if not self._host.fitness.clock.right:  # what is refused as too early stands in every log in clear
            return
        now = asyncio.get_running_loop().time()
        due = due_drafts(self._ledger.db, self._class_ms())
        mine = [row for row in due if self._host.machine in _keepers(row)]
        self._turns = {row.draft: self._turns.get(row.draft) or now + self._wait_s(row) for row in mine}
        self._handed_in = {draft: each for draft, each in self._handed_in.items() if draft in self._turns}
        ready = [row for row in mine if self._turns[row.draft] <= now]
        if ready:
            self._task = asyncio.create_task(self._publish(ready))

    def _class_ms(self) -> int:
        """The class's time now (ms UTC)."""
        clock = self._host.clock.utc_ms() + self._host.fitness.clock.class_ahead_ms
        return max(clock, self._ledger.stamp)

    def _wait_s(self, row: DraftRow) -> float:
        """How long the others that could do it have first."""
        reached = {*self._host.links.online(), self._host.machine}
        keepers = sorted(_keepers(row) & reached, key=lambda machine: (machine != self._host.leader, machine))
        return keepers.index(self._host.machine) * self._host.timeouts.publish_stagger_s

    async def _publish(self, ready: list[DraftRow]) -> None:
        for row in ready:
            envelope = None
            try:
                envelope = await self._envelope(row)
            except (NodeError, TrustError, KeyError) as error:
                _log.warning("what was planned cannot be published from here: %s", error)
            if envelope is None:
                self._turns[row.draft] = asyncio.get_running_loop().time() + AGAIN_S
                self._handed_in.pop(row.draft, None)
            else:
                self._handed_in[row.draft] = envelope
                self._proposals.hand_in([(envelope, make_payload(envelope.raw, []))])

    async def _envelope(self, row: DraftRow) -> Envelope | None:
        """What publishes a draft, the same until it is decided; None where the class refuses it."""
        before = self._handed_in.get(row.draft)
        if before is None:
            return self._signed(await self._open(row))
        return before if self._ledger.outcome(before.author, before.lane, 0) is None else None

    async def _open(self, row: DraftRow) -> Command:
        """The command that publishes a draft, whose files are in clear here by then. Raises NodeError,
        TrustError, KeyError for a kind that this program lacks."""
        context = SealingContext(Unpublished.TYPE, row.course, 0, row.author, row.lane, row.seq)
        slot = next(slot for slot in row.keepers if slot.key == self._host.machine)
        key = open_slot(slot.box, SealingKey(self._identity.curve.seed), row.commitment, context)
        found = decode(Unpublished, open_(key, row.box, context))
        if row.manifest is not None:
            await self._uncover(row.manifest, found, row.course)
        body = encode((row.course, Raw(found.content), FromDraft(row.draft, found.nonce)))
        return decode(rulebook.KINDS[found.kind].command, body)

    async def _uncover(self, sealed: bytes, found: Unpublished, course: int) -> None:
        """Store a draft's files in clear, as its content names them."""
        online, key = self._host.links.online, found.file_key(course)
        names = Manifest.decode(await self._swarm.manifest(sealed, online)).hashes
        hashes, size = [], 0
        for number, name in enumerate(names):
            box, last = await self._swarm.chunk(name, online), number == len(names) - 1
            data = await asyncio.to_thread(key.open_chunk, number, box, last=last)
            hashes.append(chunk_hash(data))
            size += len(data)
            await asyncio.to_thread(self._store.put_chunk, hashes[-1], data)
        manifest = Manifest(size, PLAIN_CHUNK_BYTES, tuple(hashes))
        await asyncio.to_thread(self._store.put_manifest, manifest.encode())

    def _signed(self, command: Command) -> Envelope | None:
        """The command as this machine signs it; None where the class would refuse it."""
        place = self._host.machine, random_bytes(LANE_BYTES), 0
        body = command.body()
        context = rulebook.CommandContext(1 << 62, self._class_ms(), *place, self._school)
        if rulebook.foresee(self._ledger.db, command.KIND, body, context):
            return None
        return Envelope(*place, command.KIND, body).sign(self._school, self._identity.signing)


def _keepers(row: DraftRow) -> set[int]:
    return {slot.key for slot in row.keepers}

"""Files that must survive this machine: each keeper is asked to keep them, and gives a ticket once it does.

A keeper checks who signed and whether he may, pulls the chunks (from the machine that asks and from other
keepers), and signs its ticket when every chunk is fsynced. The asking node collects tickets: as many as
the ledger demands, and within five seconds one more, which makes the submission safe. It goes on where it
was after any restart: chunks and tickets are on disk.

With fewer than three voters nothing can become safe. An accepted item then finishes once every storage node
holds it, and is resumed when the cluster grows. Accepted items wait for changes instead of polling, so the
work of an idle node does not depend on their number.
"""

import asyncio
import contextlib
import logging
from collections import defaultdict
from collections.abc import Callable, Sequence
from functools import partial

from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.blobs.swarm import Swarm
from lms_desktop.node.consensus.host import Host
from lms_desktop.node.errors import DiskFull, NodeError, PeerError
from lms_desktop.node.ledger.erasing import file_of
from lms_desktop.node.ledger.lanes import Key
from lms_desktop.node.links.school_file import ThisMachine
from lms_desktop.node.links.transport import Sender
from lms_desktop.node.machine.loop import end, to_beat
from lms_desktop.node.work.outbox import Outbox
from lms_desktop.node.work.outbox_file import Item
from lms_desktop.node.work.receipts import Receipts
from lms_desktop.protocol.local import ItemState, KeeperProgress, KeeperRoom
from lms_desktop.protocol.peers import Fetching, GetRoom, Keep
from lms_desktop.school import rulebook
from lms_desktop.school.assignments import AssignmentEdit, AssignmentPublish
from lms_desktop.school.materials import MaterialEdit, MaterialPublish
from lms_desktop.school.outcomes import Outcome as Code
from lms_desktop.school.outcomes import sentence
from lms_desktop.school.receipts import read_submission
from lms_desktop.school.submissions import Submission
from lms_desktop.trust.envelope import MAX_TICKETS, Envelope, envelope_hash
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.manifest import Manifest, manifest_hash
from lms_desktop.trust.receipts import Receipt, Ticket, is_safe, tickets_needed

REFUSED = "refused"
POLL_S = 0.25
ANSWER_S = 5.0
RETRY_S = (0.2, 0.5, 1.0, 2.0, 5.0)
REFUSED_S = 30.0
KEPT_AT_ONCE = 32
BACKFILL_AT_ONCE = 4
"""Concurrent requests to one storage node for items that are already accepted."""
WATCH_S = 1.0
COURSE_FILE_KINDS = frozenset(
    command.KIND for command in (MaterialPublish, MaterialEdit, AssignmentPublish, AssignmentEdit)
)
"""Committed without waiting for their files. They stay in the outbox only until those are replicated."""
_log = logging.getLogger(__name__)


class Keeping:
    """What a node asks of keepers for its outbox, and what it does as a keeper."""

    def __init__(
        self,
        me: ThisMachine,
        host: Host,
        store: BlobStore,
        swarm: Swarm,
        outbox: Outbox,
        receipts: Receipts,
        tell: Callable[[Item], None],
    ) -> None:
        self._machine = host.machine
        self._key = me.identity.signing
        self._host = host
        self._ledger = host.ledger
        self._links = host.links
        self._store = store
        self._swarm = swarm
        self._outbox = outbox
        self._receipts = receipts
        self._tell = tell
        self._jobs: dict[Item, _Job] = {}
        self._kept: set[bytes] = set()
        self._backfill: defaultdict[int, asyncio.Semaphore] = defaultdict(
            partial(asyncio.Semaphore, BACKFILL_AT_ONCE)
        )
        self._is_blocked: Callable[[Envelope], bool] = lambda envelope: False
        self._watcher: asyncio.Task[None] | None = None
        host.links.serve(Keep, self._keep)
        host.links.serve(GetRoom, lambda *_: asyncio.to_thread(store.room))

    def start(self, is_blocked: Callable[[Envelope], bool]) -> None:
        """Start watching the cluster for changes that let accepted items progress.

        An item is not proposed while `is_blocked` holds for its command.
        """
        self._is_blocked = is_blocked
        self._watcher = asyncio.create_task(self._watch())

    async def close(self) -> None:
        """Stop asking; what is on disk stays."""
        await end(self._watcher)
        tasks = [job.task for job in self._jobs.values()]
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    # --- the asking side ---

    def follow(self, item: Item, on_ready: Callable[[Item], None]) -> None:
        """Bring the item's file to the keepers, and see to its receipt. `on_ready` is called when enough
        keepers hold it. Harmless when that goes on already.
        """
        if item not in self._jobs:
            self._jobs[item] = _Job(self, item, on_ready)

    def leave(self, item: Item) -> None:
        """The item needs nothing more."""
        job = self._jobs.pop(item, None)
        if job is not None:
            job.task.cancel()

    def tickets(self, item: Item) -> Sequence[bytes] | None:
        """The tickets to propose the item with, None while too few keepers hold its file."""
        job = self._jobs.get(item)
        if job is None or not job.ready:
            return None
        if item.envelope.kind != Submission.KIND:
            return ()
        return [ticket for _, ticket in sorted(item.tickets.items())][:MAX_TICKETS]

    def too_few(self, item: Item) -> None:
        """The ledger wants more tickets than those."""
        job = self._jobs.get(item)
        if job is not None:
            job.begin_again()

    def settled(self, item: Item) -> None:
        """The item was accepted: its receipt can be had."""
        job = self._jobs.get(item)
        if job is not None:
            job.news.set()

    def is_ticket(self, envelope: Envelope, keeper: int, raw: bytes) -> bool:
        """Whether this machine's ticket for the command is genuine."""
        try:
            ticket = Ticket.parse(raw)
        except TrustError:
            return False
        record = rulebook.principal(self._ledger.db, keeper)
        return (
            ticket.keeper == keeper
            and record is not None
            and record.public is not None
            and ticket.verify(self._school() + envelope_hash(envelope.raw), record.public)
        )

    def others(self) -> list[int]:
        """The keepers besides this machine."""
        return [keeper for keeper in self._ledger.keepers() if keeper != self._machine]

    async def rooms(self) -> tuple[KeeperRoom, ...]:
        """How many more bytes each keeper takes that answers now, this one too."""

        async def ask(keeper: int) -> KeeperRoom | None:
            if keeper == self._machine:
                return KeeperRoom(keeper, await asyncio.to_thread(self._store.room))
            with contextlib.suppress(PeerError):
                return KeeperRoom(keeper, await self._links.request(keeper, GetRoom(), ANSWER_S))
            return None

        found = await asyncio.gather(*map(ask, self._ledger.keepers()))
        return tuple(each for each in found if each is not None)

    async def receipt(self, key: Key) -> tuple[bytes, bool] | None:
        """Like `Receipts.receipt`, but first add attestations of storage nodes that joined later."""
        stored = await self._receipts.receipt(key)
        if stored is None or stored[1] or self._outbox.items.get(key) in self._jobs:
            return stored
        receipt = Receipt.parse(stored[0])
        submission = read_submission(receipt.envelope)
        assert submission is not None
        counted = {submission.machine, *(Ticket.parse(ticket).keeper for ticket in receipt.tickets)}
        missing = ({self._machine, *self._links.online()} - counted).intersection(self._ledger.keepers())
        if missing:
            with contextlib.suppress(NodeError, TimeoutError):
                async with asyncio.timeout(ANSWER_S):
                    manifest = await self._swarm.manifest(submission.manifest, self._links.online)
                    request = Keep(receipt.envelope, manifest)
                    requests = (self._links.request(keeper, request, ANSWER_S / 2) for keeper in missing)
                    answers = await asyncio.gather(*requests, return_exceptions=True)
                    tickets = [answer for answer in answers if isinstance(answer, bytes)]
                    await self._receipts.refresh(key, [*receipt.tickets, *tickets][:MAX_TICKETS])
        return await self._outbox.receipt(key)

    async def _watch(self) -> None:
        host = self._host
        topology: object = None
        progress: object = None
        while True:
            await asyncio.sleep(to_beat(WATCH_S))
            if topology != (topology := (self._ledger.machines_version, host.voters)):
                self._resume_finished()
            if progress != (progress := (topology, host.leader, host.held())):
                for job in self._jobs.values():
                    job.news.set()

    def _resume_finished(self) -> None:
        others = self.others()
        for item in self._outbox.items.values():
            finished = item.state is ItemState.ACCEPTED and item.ended_ms is not None
            if finished and not self._is_at_capacity(item, others):
                item.ended_ms = None
                self._outbox.update(item)
                self.leave(item)
                self.follow(item, self._tell)

    def _is_at_capacity(self, item: Item, others: Sequence[int]) -> bool:
        """Whether all other storage nodes hold the item, and they are too few to make it safe."""
        voters = set(self._host.voters)
        return item.tickets.keys() >= set(others) and not is_safe(
            len(voters), others, voters - {self._machine}
        )

    def _expects_safe(self, item: Item) -> bool:
        """Whether the item is safe by this node's own count."""
        holders = set(self._host.holders(item.index or 0)) - {self._machine}
        return is_safe(len(self._host.voters), item.tickets.keys() & set(self.others()), holders)

    # --- the keeper's side ---

    async def _keep(self, sender: Sender, asked: Keep) -> bytes | Fetching:
        name = manifest_hash(asked.manifest)
        self._check(Envelope.parse(asked.envelope), Manifest.decode(asked.manifest), name)
        if name not in self._kept and len(self._kept) >= KEPT_AT_ONCE:
            raise PeerError("busy", "This keeper takes as many files as it can at once")
        self._kept.add(name)
        try:
            await asyncio.to_thread(self._store.put_manifest, asked.manifest)
            transfer = self._swarm.start(name, partial(self._holders, sender.machine))
            await asyncio.wait({transfer.task}, timeout=POLL_S)
            if not transfer.task.done():
                return Fetching(transfer.done_bytes)
            transfer.task.result()
        except NodeError as error:
            raise PeerError(error.code, str(error)) from error
        finally:
            self._kept.discard(name)
        self._outbox.trace("keep-before-ticket")
        scope = self._school() + envelope_hash(asked.envelope)
        ticket = Ticket(self._machine, self._host.clock.utc_ms()).sign(scope, self._key).raw
        self._outbox.trace("keep-after-ticket")
        return ticket

    def _holders(self, asking: int) -> list[int]:
        """Who may have a file: the machine that asks, and the keepers that can be reached."""
        return [asking, *(set(self.others()) & set(self._links.online()) - {asking})]

    def _check(self, envelope: Envelope, manifest: Manifest, name: bytes) -> None:
        """Raise PeerError unless the author signed this and may do it, and it brings this file."""
        if not self._ledger.is_keeper(self._machine):
            raise PeerError("not_a_keeper", "This machine is not a keeper")
        settled = self._ledger.outcome(envelope.author, envelope.lane, envelope.seq)
        # A committed command was verified then; its author's keys may have been reset since.
        if settled is None or settled.envelope_hash != envelope_hash(envelope.raw):
            author = rulebook.principal(self._ledger.db, envelope.author)
            if author is None or author.public is None:
                raise PeerError("unknown_author", "This keeper does not know the author yet")
            if not envelope.verify(self._school(), author.public):
                raise PeerError("bad_signature", "The signature is not its author's")
        brought, size = file_of(envelope) or (None, 0)
        if brought != name:
            raise PeerError("wrong_file", "The command does not bring this file")
        if manifest.total_size > size:
            raise PeerError("too_large", "The file is larger than its author signed for")
        if settled is None:
            if envelope.seq > self._ledger.next_seq(envelope.author, envelope.lane):
                raise PeerError("too_early", "An earlier command of its lane is not decided yet")
            code = self._judge(envelope)
        elif settled.envelope_hash == envelope_hash(envelope.raw):
            code = settled.code
        else:
            code = Code.SEQ_USED
        if code:
            raise PeerError(REFUSED, sentence(code))

    def _judge(self, envelope: Envelope) -> int:
        """What the ledger as applied here would say of a command that brings a file, tickets apart."""
        context = rulebook.CommandContext(
            1 << 62, self._ledger.stamp, envelope.author, envelope.lane, envelope.seq, self._school()
        )
        return rulebook.foresee(self._ledger.db, envelope.kind, envelope.body, context)

    def _school(self) -> bytes:
        school = self._ledger.cluster_id
        assert school is not None
        return school


class _Job:
    """One item on its way: a question to each keeper, and what follows from the answers."""

    def __init__(self, keeping: Keeping, item: Item, on_ready: Callable[[Item], None]) -> None:
        self._keeping = keeping
        self._item = item
        self._on_ready = on_ready
        self._since = self._not_before = asyncio.get_running_loop().time()
        self._refused = False
        self._receipt_tickets: set[int] | None = None  # whose tickets the stored receipt has
        self.news = asyncio.Event()
        self.ready = False
        self.task = asyncio.create_task(self._run())

    def begin_again(self) -> None:
        """The tickets were not enough for the ledger: wait for more, and longer where a keeper had
        refused.
        """
        self._not_before = asyncio.get_running_loop().time() + (REFUSED_S if self._refused else 1.0)
        self._refused = self.ready = False

    async def _run(self) -> None:
        asking: dict[int, asyncio.Task[None]] = {}
        rounds = 0  # without what was hoped for: each waits longer than the one before
        try:
            while True:
                self.news.clear()
                pause: float | None = RETRY_S[min(rounds, len(RETRY_S) - 1)]
                try:
                    await self._ask_all(asking)
                    if not self._item.open:
                        if await self._finish():
                            return
                        rounds += 1
                    elif not self.ready and self._keeping._is_blocked(self._item.envelope):
                        pause = WATCH_S
                    elif not self.ready:
                        await self._judge()
                        pause = POLL_S
                except NodeError as error:
                    _log.info("an item of the outbox has to wait: %s", error)
                    rounds += 1
                else:
                    if rounds > 2 and not self._item.open and not self._keeping._expects_safe(self._item):
                        pause = None  # only a ticket or a change in the cluster can help
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(pause):
                        await self.news.wait()
        except Exception:
            _log.exception("an item of the outbox cannot be brought to the keepers")
        finally:
            for task in asking.values():
                task.cancel()
            await asyncio.gather(*asking.values(), return_exceptions=True)
            if self._keeping._jobs.get(self._item) is self:
                del self._keeping._jobs[self._item]

    async def _ask_all(self, asking: dict[int, asyncio.Task[None]]) -> None:
        """See to it that every keeper is asked. Raises NodeError where the file's manifest cannot be had."""
        others = [keeper for keeper in self._keeping.others() if keeper not in self._item.tickets]
        for keeper in [keeper for keeper in others if keeper in asking and asking[keeper].done()]:
            _log.error(
                "asking keeper %d for a ticket broke off", keeper, exc_info=asking.pop(keeper).exception()
            )
        new = [keeper for keeper in others if keeper not in asking]
        if new:
            assert self._item.manifest is not None
            raw = await self._keeping._swarm.manifest(self._item.manifest, self._keeping._links.online)
            for keeper in new:
                asking[keeper] = asyncio.create_task(self._ask(keeper, raw))

    async def _judge(self) -> None:
        """Propose the item if its tickets are enough, or if the ledger will refuse it anyway."""
        keeping = self._keeping
        others = keeping.others()
        held = len(self._item.tickets.keys() & set(others))
        needed = tickets_needed(len(keeping._host.voters))
        wanted = min(needed + 1, len(others))
        now = asyncio.get_running_loop().time()
        if now < self._not_before or (held < needed and not self._refused):
            return
        if (
            held >= wanted
            or self._refused
            or now - self._since >= keeping._host.timeouts.extra_attestation_wait_s
        ):
            await keeping._outbox.sync(self._item)
            self.ready = True
            self._on_ready(self._item)

    async def _finish(self) -> bool:
        """Update an accepted item's receipt. Return whether the item is finished."""
        keeping, item = self._keeping, self._item
        safe = keeping._expects_safe(item)
        tickets = dict(item.tickets)
        if item.envelope.kind == Submission.KIND and (safe or set(tickets) != self._receipt_tickets):
            safe = await keeping._receipts.refresh(item.key, list(tickets.values()))
            self._receipt_tickets = set(tickets)
        if safe:
            item.state = ItemState.SAFE
        elif tickets != item.tickets or not keeping._is_at_capacity(item, keeping.others()):
            return False
        if item.envelope.kind in COURSE_FILE_KINDS:
            keeping._outbox.forget(item)
        else:
            keeping._outbox.end(item)
        keeping._tell(item)
        return True

    def _came(self, keeper: int, done: int, total: int, *, full: bool = False) -> None:
        self._item.progress[keeper] = KeeperProgress(keeper, done, total, full)
        self._keeping._tell(self._item)

    async def _ask(self, keeper: int, raw_manifest: bytes) -> None:
        """Ask one keeper until it gives its ticket."""
        keeping, item = self._keeping, self._item
        total, failures = Manifest.decode(raw_manifest).total_size, 0
        request = Keep(item.envelope.raw, raw_manifest)
        while True:
            # The slot is held during the back-off: that bounds the retries to a node that is switched off.
            async with contextlib.nullcontext() if item.open else keeping._backfill[keeper]:
                try:
                    answer = await keeping._links.request(keeper, request, ANSWER_S)
                except PeerError as error:
                    if not failures:
                        _log.info("keeper %d does not take a file yet: %s", keeper, error)
                    if error.code == DiskFull.code:
                        held = item.progress.get(keeper)
                        self._came(keeper, held.done if held else 0, total, full=True)
                    elif (
                        error.code == REFUSED
                        and keeping._judge(item.envelope)
                        and not keeping._is_blocked(item.envelope)
                    ):
                        self._refused = True
                        self.news.set()
                    await asyncio.sleep(RETRY_S[min(failures, 4)])
                    failures += 1
                    continue
            failures = 0
            if isinstance(answer, Fetching):
                self._came(keeper, min(answer.done, total), total)
            elif keeping.is_ticket(item.envelope, keeper, answer):
                item.tickets[keeper] = answer
                keeping._outbox.update(item)
                self._came(keeper, total, total)
                self.news.set()
                return
            else:
                _log.warning("keeper %d gives no valid ticket", keeper)
                await asyncio.sleep(RETRY_S[-1])

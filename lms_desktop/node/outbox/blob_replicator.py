"""Replicates the blobs of outbox items to storage nodes and collects their attestations.

A storage node validates the command, downloads the chunks, and signs an attestation once all of them are
fsynced. One storage node starts, and the others copy from it (`first_copy`). The requester collects as many
attestations as the ledger requires. Until five seconds after the start it waits for one more, which makes the
submission durable, if a storage node that could give it is online. Chunks and attestations are on disk, so
replication resumes after a restart.

A requester that accepts no connections pushes the chunks to the first storage node instead, one with each
poll. Nobody can download from it, so its course files wait for one storage node too.

With fewer than three voters nothing can become durable. An accepted item then finishes once every storage
node has it, and is resumed when the cluster grows. Accepted items wait for changes instead of polling, so the
work of an idle node does not depend on their number.
"""

import asyncio
import contextlib
import logging
import time
from collections import defaultdict
from collections.abc import Callable, Sequence
from functools import partial
from itertools import chain

from msgspec.structs import replace

from lms_desktop.errors import as_text
from lms_desktop.node.blobs.push import PUSH_TIMEOUT_S
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.blobs.swarm import Swarm
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.errors import DiskFullError, NodeError, PeerError
from lms_desktop.node.ledger.client_sessions import CommandKey
from lms_desktop.node.ledger.erasure import attached_blob
from lms_desktop.node.machine.runtime import cancel_and_wait, seconds_to_next_tick
from lms_desktop.node.outbox.first_copy import FirstCopy
from lms_desktop.node.outbox.outbox import Outbox
from lms_desktop.node.outbox.outbox_db import Item
from lms_desktop.node.receipts.service import ReceiptService
from lms_desktop.node.transport.cluster_file import LocalMachine
from lms_desktop.node.transport.peer_transport import Sender
from lms_desktop.protocol.local import ItemState, StorageSpace, UploadProgress
from lms_desktop.protocol.peers import FetchProgress, GetFreeSpace, StoreBlob
from lms_desktop.school import rules
from lms_desktop.school.outcomes import Outcome, outcome_text
from lms_desktop.school.people.people import list_signing_keys
from lms_desktop.school.rules import has_trait
from lms_desktop.school.schema import Trait
from lms_desktop.school.submissions.receipt_verification import parse_submission
from lms_desktop.school.year_archives import is_freed
from lms_desktop.trust.envelope import MAX_ATTESTATIONS, Envelope, envelope_hash
from lms_desktop.trust.manifest import Manifest, manifest_hash
from lms_desktop.trust.receipts import (
    Receipt,
    StorageAttestation,
    is_durably_replicated,
    required_attestations,
)
from lms_desktop.wire import InvalidDataError

REJECTED = "rejected"
BAD_SIGNATURE = "bad_signature"
POLL_INTERVAL_S = 0.25
LONG_POLL_S = 1.0
"""How long a storage node delays its reply to `StoreBlob` while the transfer is running.

The delay saves traffic, because each poll repeats the whole command.
"""
CONGESTED_POLL_S = 3.0
MIN_GAIN_PER_POLL_BYTE = 10
"""Polling slows down while a transfer gains fewer than this many bytes for each byte of a poll request."""
REQUEST_TIMEOUT_S = 5.0
RETRY_DELAYS_S = (0.2, 0.5, 1.0, 2.0, 5.0)
REJECTED_RETRY_DELAY_S = 30.0
MAX_CONCURRENT_UPLOADS = 32
MAX_CONCURRENT_BACKFILLS = 4
"""Concurrent requests to one storage node for items that are already accepted."""
WATCH_INTERVAL_S = 1.0
_log = logging.getLogger(__name__)


class BlobReplicator:
    """Replicates this node's outbox blobs and, on a storage node, stores those of its peers.

    Args:
        on_change: Called with an item whenever its progress or state changes.
    """

    def __init__(
        self,
        me: LocalMachine,
        host: RaftHost,
        store: BlobStore,
        swarm: Swarm,
        outbox: Outbox,
        receipts: ReceiptService,
        on_change: Callable[[Item], None],
    ) -> None:
        self._machine = host.machine
        self._key = me.identity.signing
        self._host = host
        self._ledger = host.ledger
        self._transport = host.transport
        self._store = store
        self._swarm = swarm
        self._outbox = outbox
        self._receipts = receipts
        self._on_change = on_change
        self._jobs: dict[Item, _ReplicationJob] = {}
        self._receiving: set[bytes] = set()
        self._pushing = asyncio.Lock()  # a home uplink is slow, and also carries the log
        self._backfill: defaultdict[int, asyncio.Semaphore] = defaultdict(
            partial(asyncio.Semaphore, MAX_CONCURRENT_BACKFILLS)
        )
        self._is_blocked: Callable[[Item], bool] = lambda item: False
        self._watcher: asyncio.Task[None] | None = None
        host.transport.on_request(StoreBlob, self._handle_store_blob)
        host.transport.on_request(GetFreeSpace, lambda *_: asyncio.to_thread(store.free_bytes))

    def start(self, is_blocked: Callable[[Item], bool]) -> None:
        """Start watching the cluster for changes that let accepted items progress.

        An item is not proposed while `is_blocked` holds for it.
        """
        self._is_blocked = is_blocked
        self._watcher = asyncio.create_task(self._watch())

    async def close(self) -> None:
        """Cancel all replication jobs. Their progress stays on disk."""
        await cancel_and_wait(self._watcher)
        tasks = [job.task for job in self._jobs.values()]
        await cancel_and_wait(*tasks)

    # --- Requesting node ---

    def replicate(self, item: Item, on_ready: Callable[[Item], None]) -> None:
        """Start replicating an item's blob and, later, obtaining its receipt. Idempotent.

        Args:
            on_ready: Called once the item can be proposed.
        """
        if item not in self._jobs:
            self._jobs[item] = _ReplicationJob(self, item, on_ready)

    def cancel(self, item: Item) -> None:
        """Stop replicating an item's blob."""
        job = self._jobs.pop(item, None)
        if job is not None:
            job.task.cancel()

    def attestations(self, item: Item) -> Sequence[bytes] | None:
        """Return the attestations to propose the item with, or None if it is not ready."""
        job = self._jobs.get(item)
        if job is None or not job.ready:
            return None
        if not has_trait(item.envelope.kind, Trait.RECEIPT):
            return ()
        stored = [attestation for _, attestation in sorted(item.attestations.items())]
        return ([item.arrival, *stored] if item.arrival else stored)[:MAX_ATTESTATIONS]

    @property
    def must_push(self) -> bool:
        """Whether this node must push its blobs to a storage node, because peers cannot connect to it."""
        return not self._transport.is_known_reachable and not self._ledger.is_storage_node(self._machine)

    def on_too_few_attestations(self, item: Item) -> None:
        """Go back to collecting attestations after the ledger found too few."""
        job = self._jobs.get(item)
        if job is not None:
            job.reset()

    def on_accepted(self, item: Item) -> None:
        """Wake the item's job, which can now obtain a receipt."""
        job = self._jobs.get(item)
        if job is not None:
            job.wakeup.set()

    def verify_attestation(self, envelope: Envelope, storage_node: int, raw: bytes) -> bool:
        """Return whether `raw` is that storage node's valid attestation for the command."""
        try:
            attestation = StorageAttestation.parse(raw)
        except InvalidDataError:
            return False
        record = rules.get_principal(self._ledger.db, storage_node)
        return (
            attestation.storage_node == storage_node
            and record is not None
            and record.public is not None
            and attestation.verify(self._require_cluster_id() + envelope_hash(envelope.raw), record.public)
        )

    def keeps_rejected(self, envelope: Envelope) -> bool:
        """Return whether the ledger keeps this command and its blob for staff, even if it is rejected."""
        return self._ledger.keeps_rejected(envelope, self._host.cluster_time_ms())

    def is_in_year_archive(self, item: Item) -> bool:
        """Return whether an item is committed and its blob is freed, so that it needs no more replicas."""
        return not item.is_pending and item.manifest is not None and is_freed(self._ledger.db, item.manifest)

    def other_storage_nodes(self) -> list[int]:
        """Return the machine numbers of all storage nodes except this one."""
        return [
            storage_node for storage_node in self._ledger.storage_nodes() if storage_node != self._machine
        ]

    async def free_space(self) -> tuple[StorageSpace, ...]:
        """Return the free space of each storage node that responds, including this one."""

        async def query(storage_node: int) -> StorageSpace | None:
            if storage_node == self._machine:
                return StorageSpace(storage_node, await asyncio.to_thread(self._store.free_bytes))
            with contextlib.suppress(PeerError):
                return StorageSpace(
                    storage_node,
                    await self._transport.request(storage_node, GetFreeSpace(), REQUEST_TIMEOUT_S),
                )
            return None

        results = await asyncio.gather(*map(query, self._ledger.storage_nodes()))
        return tuple(space for space in results if space is not None)

    async def receipt(self, key: CommandKey) -> tuple[bytes, bool] | None:
        """Return a submission's receipt, after adding the attestations of storage nodes that joined later.

        See `ReceiptService.receipt`.
        """
        stored = await self._receipts.receipt(key)
        if stored is None or stored[1] or self._outbox.items.get(key) in self._jobs:
            return stored
        receipt = Receipt.parse(stored[0])
        submission = parse_submission(receipt.envelope)
        assert submission is not None
        counted = {
            submission.machine,
            *(StorageAttestation.parse(attestation).storage_node for attestation in receipt.attestations),
        }
        missing = ({self._machine, *self._transport.online_peers()} - counted).intersection(
            self._ledger.storage_nodes()
        )
        if missing:
            with contextlib.suppress(NodeError, TimeoutError):
                async with asyncio.timeout(REQUEST_TIMEOUT_S):
                    manifest = await self._swarm.fetch_manifest(
                        submission.manifest, self._transport.online_peers
                    )
                    request = StoreBlob(receipt.envelope, manifest)
                    requests = (
                        self._transport.request(storage_node, request, REQUEST_TIMEOUT_S / 2)
                        for storage_node in missing
                    )
                    responses = await asyncio.gather(*requests, return_exceptions=True)
                    attestations = [response for response in responses if isinstance(response, bytes)]
                    await self._receipts.refresh(
                        key, [*receipt.attestations, *attestations][:MAX_ATTESTATIONS]
                    )
        return await self._outbox.receipt(key)

    async def _request_storage(
        self, storage_node: int, request: StoreBlob, wanted: int | None, on_pushed: Callable[[int], None]
    ) -> bytes | FetchProgress:
        """Poll a storage node, pushing the chunk at position `wanted` if there is one. Raises `PeerError`.

        `on_pushed` is called about once a second with the bytes of that chunk that have been sent.
        """
        if wanted is None:
            return await self._transport.request(storage_node, request, REQUEST_TIMEOUT_S)
        hashes = Manifest.decode(request.manifest).hashes
        reported_at = time.monotonic()

        def on_sent(size: int) -> None:
            nonlocal reported_at
            if time.monotonic() - reported_at >= LONG_POLL_S:
                reported_at = time.monotonic()
                on_pushed(max(size - len(request.envelope) - len(request.manifest), 0))

        async with self._pushing:
            if wanted < len(hashes) and (data := await asyncio.to_thread(self._store.chunk, hashes[wanted])):
                request = replace(request, chunk=(wanted, data))
            return await self._transport.request(storage_node, request, PUSH_TIMEOUT_S, on_sent=on_sent)

    def _has_blob(self, item: Item) -> bool:
        """Return whether every chunk is on this disk. Blocking."""
        manifest = self._store.manifest(item.manifest) if item.manifest else None
        return manifest is not None and not self._store.missing_chunks(manifest)

    def _attesters(self, item: Item) -> Sequence[int]:
        """Return the storage nodes to ask to confirm storing an item's blob.

        This machine is left out, unless the item is work from home that another gateway first received.
        """
        submission = parse_submission(item.envelope.raw) if item.arrival else None
        if submission is not None and submission.machine != self._machine:
            return list(self._ledger.storage_nodes())
        return self.other_storage_nodes()

    def _choose_first_copy(self, item: Item, manifest: Manifest) -> FirstCopy:
        """Choose the storage node that gets the blob first: the same for all authors, if it is online."""
        candidates = sorted(set(self._attesters(item)) - {self._machine})
        online = filter(self._transport.is_online, candidates)
        is_stored = not item.attestations.keys().isdisjoint(candidates)
        node = None if is_stored else next(chain(online, candidates), None)
        # A storage node does not refer the other storage nodes, so they would each download from it.
        will_refer = self._machine not in self._swarm.chunks.storage_nodes()
        is_pipelined = will_refer and len(manifest.hashes) > 1
        return FirstCopy(node, self._host.timeouts, is_pipelined=is_pipelined)

    def _confirms_rejection(self, item: Item, error: PeerError) -> bool:
        """Return whether the local ledger agrees with a storage node that the command cannot be accepted."""
        if error.code in (BAD_SIGNATURE, REJECTED) and self.keeps_rejected(item.envelope):
            return False  # Staff can still accept it, so its blob must be stored first.
        if error.code == BAD_SIGNATURE:  # The author's keys were reset while it waited.
            return not self._ledger.is_signed(item.envelope)
        now = self._host.cluster_time_ms()
        return error.code == REJECTED and bool(self._ledger.dry_run(item.envelope, item.arrival, now))

    async def _watch(self) -> None:
        host = self._host
        topology: object = None
        progress: object = None
        while True:
            await asyncio.sleep(seconds_to_next_tick(WATCH_INTERVAL_S))
            if topology != (topology := (self._ledger.machines_version, host.voters)):
                self._resume_finished()
            if progress != (progress := (topology, host.leader, host.voter_match_indexes())):
                for job in self._jobs.values():
                    job.wakeup.set()

    def _resume_finished(self) -> None:
        others = self.other_storage_nodes()
        for item in self._outbox.items.values():
            finished = item.state is ItemState.ACCEPTED and item.finished_ms is not None
            if finished and not self._is_at_capacity(item, others):
                item.finished_ms = None
                self._outbox.update(item)
                self.cancel(item)
                self.replicate(item, self._on_change)

    def _is_at_capacity(self, item: Item, others: Sequence[int]) -> bool:
        """Return whether all other storage nodes have the item but are too few to make it durable."""
        voters = set(self._host.voters)
        return item.attestations.keys() >= set(others) and not is_durably_replicated(
            len(voters), others, voters - {self._machine}
        )

    def _looks_durable(self, item: Item) -> bool:
        """Return whether the item is durable by this node's own count."""
        holders = set(self._host.voters_with_entry(item.index or 0)) - {self._machine}
        return is_durably_replicated(
            len(self._host.voters), item.attestations.keys() & set(self.other_storage_nodes()), holders
        )

    # --- Storage node ---

    async def _handle_store_blob(self, sender: Sender, request: StoreBlob) -> bytes | FetchProgress:
        digest = manifest_hash(request.manifest)
        envelope = Envelope.parse(request.envelope)
        manifest = Manifest.decode(request.manifest)
        self._validate(envelope, manifest, digest, request.arrival)
        # A transfer outlives the request that started it, so requests alone do not bound them.
        for running in (self._receiving, self._swarm.uploads_from(sender.machine)):
            if digest not in running and len(running) >= MAX_CONCURRENT_UPLOADS:
                raise PeerError("busy", "Too many uploads are in progress")
        self._receiving.add(digest)
        try:
            await asyncio.to_thread(self._store.put_manifest, request.manifest)
            transfer = self._swarm.start(
                digest, self.other_storage_nodes, essential=not has_trait(envelope.kind, Trait.COURSE_FILES)
            )
            # The first answer comes early, because a requester that must push is waiting for `wanted`.
            wait_s = LONG_POLL_S if transfer.authors else POLL_INTERVAL_S
            if sender.machine != self._machine:
                transfer.offer(sender.machine)
            if request.chunk is not None:
                await self._swarm.accept_chunk(manifest, *request.chunk, transfer)
            if request.chunk is None or not transfer.missing:
                await asyncio.wait({transfer.task}, timeout=wait_s)
            if not transfer.task.done():
                return FetchProgress(transfer.done_bytes, min(transfer.missing, default=None))
            transfer.task.result()
        except NodeError as error:
            raise PeerError(error.code, as_text(error)) from error
        finally:
            self._receiving.discard(digest)
        self._outbox.trace("store-before-attestation")
        scope = self._require_cluster_id() + envelope_hash(request.envelope)
        attestation = StorageAttestation(self._machine, self._host.clock.utc_ms()).sign(scope, self._key).raw
        self._outbox.trace("store-after-attestation")
        return attestation

    def _validate(self, envelope: Envelope, manifest: Manifest, digest: bytes, arrival: bytes | None) -> None:
        """Raise `PeerError` unless the command is authentic, acceptable or kept, and owns this blob."""
        if not self._ledger.is_storage_node(self._machine):
            raise PeerError("not_a_storage_node", "This machine is not a storage node")
        outcome = self._ledger.outcome(envelope.author, envelope.client_session, envelope.seq)
        # A committed command was verified then; its author's keys may have been reset since.
        if outcome is None or outcome.envelope_hash != envelope_hash(envelope.raw):
            self._verify_author(envelope)
        attached, size = attached_blob(envelope) or (None, 0)
        if attached != digest:
            raise PeerError("wrong_file", "The blob does not belong to the command")
        if manifest.total_size > size:
            raise PeerError("too_large", "The blob is larger than the command declares")
        if outcome is None:
            if envelope.seq > self._ledger.next_seq(envelope.author, envelope.client_session):
                raise PeerError("too_early", "An earlier command of the session is not committed yet")
            code = self._ledger.dry_run(envelope, arrival, self._host.cluster_time_ms())
        elif outcome.envelope_hash == envelope_hash(envelope.raw):
            code = outcome.code
        else:
            code = Outcome.SEQ_USED
        if code and not self.keeps_rejected(envelope):
            raise PeerError(REJECTED, outcome_text(code))

    def _verify_author(self, envelope: Envelope) -> None:
        if not list_signing_keys(self._ledger.db, envelope.author):
            raise PeerError("unknown_author", "This storage node does not know the author yet")
        if not self._ledger.is_signed(envelope) and not self.keeps_rejected(envelope):
            raise PeerError(BAD_SIGNATURE, "The signature is invalid")

    def _require_cluster_id(self) -> bytes:
        cluster_id = self._ledger.cluster_id
        assert cluster_id is not None
        return cluster_id


class _ReplicationJob:
    """Replicates one item's blob to every storage node and tracks the item until it finishes."""

    def __init__(self, replicator: BlobReplicator, item: Item, on_ready: Callable[[Item], None]) -> None:
        self._replicator = replicator
        self._item = item
        self._on_ready = on_ready
        self._started_at = self._not_before = asyncio.get_running_loop().time()
        self._rejected = False
        self._first_copy: FirstCopy | None = None
        self._receipt_attestations: set[int] | None = None  # signers in the stored receipt
        self.wakeup = asyncio.Event()
        self.ready = False
        self.task = asyncio.create_task(self._run())

    def reset(self) -> None:
        """Mark the item as not ready to propose, so that it collects more storage attestations first.

        The delay is longer if a storage node has rejected the command.
        """
        self._not_before = asyncio.get_running_loop().time() + (
            REJECTED_RETRY_DELAY_S if self._rejected else 1.0
        )
        self._rejected = self.ready = False

    async def _run(self) -> None:
        uploads: dict[int, asyncio.Task[None]] = {}
        rounds = 0  # unsuccessful rounds, for backoff
        try:
            while not self._replicator.is_in_year_archive(self._item):
                self.wakeup.clear()
                pause: float | None = RETRY_DELAYS_S[min(rounds, len(RETRY_DELAYS_S) - 1)]
                try:
                    await self._release_if_absent()
                    await self._start_uploads(uploads)
                    if not self._item.is_pending:
                        if await self._finish():
                            return
                        rounds += 1
                    elif not self.ready:
                        pause = await self._poll_readiness()
                except NodeError as error:
                    _log.info("blob replication postponed: %s", error)
                    rounds += 1
                else:
                    if rounds > 2 and self._is_stalled():
                        pause = None  # only an attestation or a cluster change can help
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(pause):
                        await self.wakeup.wait()
            self._replicator._outbox.finish(self._item)
            self._replicator._on_change(self._item)
        except Exception:
            _log.exception("blob replication failed")
        finally:
            await cancel_and_wait(*uploads.values())
            if self._replicator._jobs.get(self._item) is self:
                del self._replicator._jobs[self._item]

    async def _poll_readiness(self) -> float:
        """Check whether the item is ready, unless it is blocked. Return the seconds until the next check."""
        if self._replicator._is_blocked(self._item):
            return WATCH_INTERVAL_S
        await self._check_ready()
        return POLL_INTERVAL_S

    def _is_stalled(self) -> bool:
        return not self._item.is_pending and not self._replicator._looks_durable(self._item)

    async def _release_if_absent(self) -> None:
        """Let a command with course files be proposed at once if this node does not have those files.

        That happens, for example, when only the title of a material was edited.
        """
        item = self._item
        is_waiting = item.is_pending and not self.ready and has_trait(item.envelope.kind, Trait.COURSE_FILES)
        if is_waiting and not await asyncio.to_thread(self._replicator._has_blob, item):
            self.ready = True
            self._on_ready(item)

    async def _start_uploads(self, uploads: dict[int, asyncio.Task[None]]) -> None:
        """Ensure that an upload runs for each remaining storage node. Raises `NodeError`."""
        others = [
            storage_node
            for storage_node in self._replicator._attesters(self._item)
            if storage_node not in self._item.attestations
        ]
        for storage_node in others:
            if storage_node in uploads and uploads[storage_node].done():
                error = uploads.pop(storage_node).exception()
                _log.error("upload to storage node %d crashed", storage_node, exc_info=error)
        new = [storage_node for storage_node in others if storage_node not in uploads]
        if new:
            assert self._item.manifest is not None
            raw = await self._replicator._swarm.fetch_manifest(
                self._item.manifest, self._replicator._transport.online_peers
            )
            if self._first_copy is None:
                self._first_copy = self._replicator._choose_first_copy(self._item, Manifest.decode(raw))
            for storage_node in new:
                uploads[storage_node] = asyncio.create_task(self._upload(storage_node, raw, self._first_copy))

    async def _check_ready(self) -> None:
        """Let the item be proposed if enough storage nodes have its blob, or it will be rejected anyway."""
        replicator = self._replicator
        others = replicator.other_storage_nodes()
        held = len(self._item.attestations.keys() & set(others))
        needed = required_attestations(len(replicator._host.voters))
        available = [
            node
            for node in others
            if node in self._item.attestations or replicator._transport.is_online(node)
        ]
        wanted = min(needed + 1, len(available))
        if has_trait(self._item.envelope.kind, Trait.COURSE_FILES) and replicator.must_push:
            # A full disk must not hold up the author's later changes.
            needed = wanted = 0 if any(each.full for each in self._item.progress.values()) else 1
        now = asyncio.get_running_loop().time()
        if now < self._not_before or (held < needed and not self._rejected):
            return
        if (
            held >= wanted
            or self._rejected
            or now - self._started_at >= replicator._host.timeouts.extra_attestation_wait_s
        ):
            await replicator._outbox.sync(self._item)
            self.ready = True
            self._on_ready(self._item)

    async def _finish(self) -> bool:
        """Update an accepted item's receipt. Return whether the item is finished."""
        replicator = self._replicator
        item = self._item
        if item.state is ItemState.REJECTED:
            return self._finish_rejected()
        durable = replicator._looks_durable(item)
        attestations = dict(item.attestations)
        if has_trait(item.envelope.kind, Trait.RECEIPT) and (
            durable or set(attestations) != self._receipt_attestations
        ):
            durable = await replicator._receipts.refresh(item.key, list(attestations.values()))
            self._receipt_attestations = set(attestations)
        if durable:
            item.state = ItemState.DURABLE
        elif attestations != item.attestations or not replicator._is_at_capacity(
            item, replicator.other_storage_nodes()
        ):
            return False
        if has_trait(item.envelope.kind, Trait.COURSE_FILES):
            replicator._outbox.remove(item)
        else:
            replicator._outbox.finish(item)
        replicator._on_change(item)
        return True

    def _finish_rejected(self) -> bool:
        """Finish a rejected item once another storage node has its blob, and return whether it finished.

        The storage nodes can then copy the blob among themselves. A rejected item gets no receipt.
        """
        replicator = self._replicator
        if replicator.other_storage_nodes() and not self._item.attestations:
            return False
        replicator._outbox.finish(self._item)
        replicator._on_change(self._item)
        return True

    def _report_progress(self, storage_node: int, done: int, total: int, *, full: bool = False) -> None:
        self._item.progress[storage_node] = UploadProgress(storage_node, done, total, full)
        self._replicator._on_change(self._item)

    async def _upload(self, storage_node: int, raw_manifest: bytes, first_copy: FirstCopy) -> None:
        """Poll one storage node until it returns a valid attestation."""
        replicator = self._replicator
        item = self._item
        total = Manifest.decode(raw_manifest).total_size
        failures = 0
        request = StoreBlob(item.envelope.raw, raw_manifest, item.arrival)
        wanted: int | None = None
        done = 0
        min_gain = MIN_GAIN_PER_POLL_BYTE * (len(request.envelope) + len(raw_manifest))

        def on_pushed(size: int) -> None:
            self._report_progress(storage_node, min(done + size, total), total)

        if replicator._transport.is_online(storage_node):
            item.progress.setdefault(storage_node, UploadProgress(storage_node, 0, total, False))
        await first_copy.wait(storage_node)
        while True:
            # The slot is held during the back-off: that bounds the retries to a node that is switched off.
            async with contextlib.nullcontext() if item.is_pending else replicator._backfill[storage_node]:
                try:
                    response = await replicator._request_storage(storage_node, request, wanted, on_pushed)
                except PeerError as error:
                    wanted = None
                    if not failures:
                        _log.info("storage node %d has not accepted a blob yet: %s", storage_node, error)
                    first_copy.on_failure(storage_node)
                    self._on_refusal(storage_node, error, total)
                    await asyncio.sleep(RETRY_DELAYS_S[min(failures, 4)])
                    failures += 1
                    continue
            failures = 0
            if isinstance(response, FetchProgress):
                gained = min(response.done, total) - done
                done += gained
                first_copy.on_progress(storage_node, done)
                is_pushing = not replicator._transport.is_reachable and first_copy.claim_push(storage_node)
                wanted = response.wanted if is_pushing else None
                self._report_progress(storage_node, done, total)
                await first_copy.pause(storage_node)
                if 0 < gained < min(min_gain, done, total - done):
                    await asyncio.sleep(CONGESTED_POLL_S)
            elif replicator.verify_attestation(item.envelope, storage_node, response):
                first_copy.on_stored()
                item.attestations[storage_node] = response
                replicator._outbox.update(item)
                self._report_progress(storage_node, total, total)
                self.wakeup.set()
                return
            else:
                first_copy.on_failure(storage_node)
                _log.warning("storage node %d returned an invalid attestation", storage_node)
                await asyncio.sleep(RETRY_DELAYS_S[-1])

    def _on_refusal(self, storage_node: int, error: PeerError, total: int) -> None:
        replicator = self._replicator
        item = self._item
        if error.code == DiskFullError.code:
            progress = item.progress.get(storage_node)
            self._report_progress(storage_node, progress.done if progress else 0, total, full=True)
        elif replicator._confirms_rejection(item, error) and not replicator._is_blocked(item):
            self._rejected = True
            self.wakeup.set()

"""Hinted handoff: while the cluster cannot commit, peers hold encrypted copies of pending writes.

A node without a leader sends each pending outbox item to up to two peers. They store it in a separate outbox
(`handoff/outbox.db`) and download its blob. If the item has no outcome 30 s after a leader returns, the
holder proposes it unchanged. It carries the author's signature, session and time, so it takes effect once,
whoever proposes it. If the author cancels it, the signed void replaces it at every holder.

Senders are untrusted, so a node accepts a copy only if an active person signed it, only while it has no
leader itself, and only within per-author limits. An item that never commits, because its session has a gap,
expires after two weeks on a steady clock and at least ten minutes of attempts.
"""

import asyncio
import logging
from collections.abc import Callable, Sequence
from typing import Final

from lms_desktop.node.blobs.swarm import Swarm
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.consensus.proposals import ProposalRouter
from lms_desktop.node.errors import NodeError, PeerError
from lms_desktop.node.ledger.client_sessions import CommandKey
from lms_desktop.node.ledger.erasure import attached_blob, referenced_blobs
from lms_desktop.node.machine.runtime import cancel_and_wait, seconds_to_next_tick
from lms_desktop.node.outbox.blob_replicator import BlobReplicator
from lms_desktop.node.outbox.dispatcher import OutboxDispatcher
from lms_desktop.node.outbox.outbox import Outbox
from lms_desktop.node.outbox.outbox_db import Item
from lms_desktop.node.outbox.unconfirmed_blobs import UnconfirmedBlobs
from lms_desktop.node.transport.peer_transport import Sender
from lms_desktop.protocol.peers import StoreHandoff
from lms_desktop.school.machines.lifecycle import Void
from lms_desktop.school.people.people import active_signing_key
from lms_desktop.school.rules import has_trait
from lms_desktop.school.schema import Trait
from lms_desktop.system import filesystem
from lms_desktop.trust.envelope import MAX_ATTESTATIONS, Envelope
from lms_desktop.trust.manifest import Manifest

HANDOFF_COPIES: Final = 2
REQUEST_TIMEOUT_S: Final = 5.0
MAX_ITEMS: Final = 256
MAX_ITEMS_PER_AUTHOR: Final = 32
MAX_BYTES: Final = 2 << 30
MAX_BYTES_PER_AUTHOR: Final = 1 << 30
HANDOFF_DIR: Final = "handoff"
_log = logging.getLogger(__name__)


class HintedHandoff:
    """Hands this node's pending items to peers, and holds theirs.

    Args:
        on_change: Called with a local item when another peer has stored a copy of it.
        discard: Called with the blobs of an item that is no longer held.
        unconfirmed: Takes over the blob of a held item that has been accepted.
    """

    def __init__(  # noqa: PLR0913
        self,
        host: RaftHost,
        swarm: Swarm,
        outbox: Outbox,
        proposals: ProposalRouter,
        replicator: BlobReplicator,
        on_change: Callable[[Item], None],
        discard: Callable[[Sequence[bytes]], None],
        unconfirmed: UnconfirmedBlobs,
    ) -> None:
        self._unconfirmed = unconfirmed
        folder = outbox.folder / HANDOFF_DIR
        folder.mkdir(mode=filesystem.SERVICE_FOLDER_MODE, exist_ok=True)
        # A separate outbox, so that other computers' items cannot use up the room for work written here.
        self._held = Outbox.open(folder, now_ms=host.clock.utc_ms)
        self._host = host
        self._ledger = host.ledger
        self._transport = host.transport
        self._swarm = swarm
        self._outbox = outbox
        self._replicator = replicator
        self._on_change = on_change
        self._discard = discard
        self._dispatcher = OutboxDispatcher(
            self._held,
            host,
            proposals,
            replicator,
            lambda item: None,
            # The missing predecessor may be on a computer that is merely off, so wait far longer than usual.
            gap_timeout_ms=host.timeouts.handoff_retention_ms,
        )
        self._receiving: dict[CommandKey, Envelope] = {}
        self._seen: set[CommandKey] = set()
        self._leader_since: float | None = None
        self._task: asyncio.Task[None] | None = None
        host.transport.on_request(StoreHandoff, self._handle_handoff)

    def start(self) -> None:
        """Start checking periodically whether the cluster has a leader."""
        self._dispatcher.start()
        self._task = asyncio.get_running_loop().create_task(self._run())

    async def close(self) -> None:
        """Stop the background task. Held items stay on disk."""
        await cancel_and_wait(self._task)
        self._dispatcher.close()
        await self._held.close()

    def held_manifests(self) -> set[bytes]:
        """Return the manifest hashes of the blobs held for peers."""
        return {item.manifest for item in self._held.items.values() if item.manifest is not None}

    def held_count(self) -> int:
        """Count the items held for peers. Their authors' computers may be gone."""
        return len(self._held.items)

    async def _run(self) -> None:
        loop = asyncio.get_running_loop()
        while True:
            await asyncio.sleep(seconds_to_next_tick(self._host.timeouts.handoff_interval_s))
            try:
                if self._host.leader is None:
                    self._leader_since = None
                    await self._send_pending()
                else:
                    self._leader_since = self._leader_since or loop.time()
                    await self._deliver_held(loop.time() - self._leader_since)
            except NodeError as error:
                _log.info("hinted handoff postponed: %s", error)
            except Exception:  # disk errors may be transient
                _log.exception("hinted handoff failed; will retry")

    # --- Sending ---

    async def _send_pending(self) -> None:
        for item in [item for item in self._outbox.items.values() if item.is_pending]:
            downloading = 0  # These peers count as copies, or every peer would download a slow blob.
            for machine in self._transport.online_peers():
                has_enough = len(item.copies) + downloading >= HANDOFF_COPIES
                # A void must reach every holder of the original (`recalled`), who would otherwise propose it.
                if machine in item.copies or (has_enough and machine not in item.recalled):
                    continue
                try:
                    is_stored = await self._send_to(machine, item)
                except PeerError as error:
                    _log.info("handoff to machine %d failed: %s", machine, error)
                    continue
                if is_stored:
                    item.copies.add(machine)
                    self._on_change(item)
                else:
                    downloading += 1

    async def _send_to(self, machine: int, item: Item) -> bool:
        """Return whether the peer has stored its copy yet. Raises `PeerError`."""
        attestations = tuple(sorted(item.attestations.items())[:MAX_ATTESTATIONS])
        request = StoreHandoff(item.envelope.raw, item.manifest, item.label, attestations, item.arrival)
        return await self._transport.request(machine, request, REQUEST_TIMEOUT_S)

    # --- Receiving ---

    async def _handle_handoff(self, sender: Sender, request: StoreHandoff) -> bool:
        envelope = Envelope.parse(request.envelope)
        manifest = request.manifest
        if self._host.leader is not None:
            raise PeerError("not_needed", "The cluster has a leader; propose the command instead")
        self._validate(envelope, manifest)
        verified = {
            storage_node: attestation
            for storage_node, attestation in request.attestations
            if self._replicator.verify_attestation(envelope, storage_node, attestation)
        }
        item = Item(
            envelope, manifest, request.label, self._host.clock.utc_ms(), verified, arrival=request.arrival
        )
        held = self._held.items.get(item.key)
        if held is not None and held.envelope.raw != envelope.raw:
            if envelope.kind != Void.KIND or not held.is_pending:
                raise PeerError("seq_used", "A different command with this ID is already held")
            # `_validate` has checked the signature, here and below.
            await self._held.save(item, lambda: True, replaces=held)
            self._dispatcher.cancel(held)
            return True
        if held is not None or self._ledger.outcome(*item.key) is not None:
            return True
        if item.key in self._receiving:
            return False
        self._check_limits(envelope)
        # Reserved before the first wait, so that concurrent requests count towards the limits.
        self._receiving[item.key] = envelope
        try:
            # The blob comes first: a copy that is reported as stored must be complete without the sender.
            if manifest is not None and not await self._try_fetch(envelope, manifest, sender.machine):
                return False
            await self._held.save(item, lambda: True)
        finally:
            del self._receiving[item.key]
        _log.info(
            "holding %d handoff items, the latest from machine %d", len(self._held.items), sender.machine
        )
        return True

    def _validate(self, envelope: Envelope, manifest: bytes | None) -> None:
        """Raise `PeerError` unless an active person signed the command and `manifest` is its blob."""
        if active_signing_key(self._ledger.db, envelope.author) is None or not self._ledger.is_signed(
            envelope
        ):
            raise PeerError("bad_signature", "The command is not signed by an active person")
        attached = (attached_blob(envelope) or (None,))[0]
        if attached != manifest and (manifest is not None or has_trait(envelope.kind, Trait.RECEIPT)):
            raise PeerError("wrong_file", "The blob does not belong to the command")

    async def _try_fetch(self, envelope: Envelope, manifest: bytes, source: int) -> bool:
        """Download the blob from the sender. Return False if it is still in progress."""
        raw = await self._swarm.fetch_manifest(manifest, lambda: [source])
        # The limits were checked against the declared size.
        if Manifest.decode(raw).total_size > _total_blob_size([envelope]):
            raise PeerError("too_large", "The blob is larger than the command declares")
        transfer = self._swarm.start(manifest, lambda: [source])
        # Answer before the sender's request times out. The download continues, and the sender asks again.
        await asyncio.wait({transfer.task}, timeout=REQUEST_TIMEOUT_S / 2)
        if not transfer.task.done():
            return False
        transfer.task.result()
        return True

    def _check_limits(self, envelope: Envelope) -> None:
        held = [item.envelope for item in self._held.items.values()] + list(self._receiving.values())
        by_author = [other for other in held if other.author == envelope.author]
        if (
            len(held) >= MAX_ITEMS
            or len(by_author) >= MAX_ITEMS_PER_AUTHOR
            or _total_blob_size([*held, envelope]) > MAX_BYTES
            or _total_blob_size([*by_author, envelope]) > MAX_BYTES_PER_AUTHOR
        ):
            raise PeerError("busy", "The handoff store is full")

    async def _deliver_held(self, leader_known_s: float) -> None:
        """Erase settled and expired items, which may since have been purged, and propose the rest."""
        finished = self._seen - self._held.items.keys()  # completed by the dispatcher
        blobs: list[bytes] = []
        for item in self._held.items.values():
            outcome = self._ledger.outcome(*item.key)
            settled = not item.is_pending or outcome is not None
            if outcome is not None and item.manifest is not None:
                self._unconfirmed.add([item.manifest], outcome.index)
            if settled or (
                self._has_expired(item) and leader_known_s >= self._host.timeouts.handoff_expiry_delay_s
            ):
                self._dispatcher.cancel(item)
                finished.add(item.key)
                blobs += referenced_blobs(item.envelope)
        if finished:
            await self._outbox.flush()  # The blobs' marks must be on disk before the items are gone.
            await self._held.erase(finished)
            self._discard(blobs)
        self._seen = set(self._held.items)
        # The author's computer goes first. If it is still on, proposing the copies would only add duplicates.
        if leader_known_s >= self._host.timeouts.handoff_delay_s:
            self._dispatcher.resume()

    def _has_expired(self, item: Item) -> bool:
        """Return whether a command held for a peer is old, and is blocked by a missing earlier command.

        A command that can still commit never expires, because this may be its last copy.
        """
        author, client_session, seq = item.key
        is_old = self._host.retention.has_elapsed(self._host.timeouts.handoff_retention_ms, item.queued_ms)
        return is_old and self._ledger.next_seq(author, client_session) < seq


def _total_blob_size(envelopes: Sequence[Envelope]) -> int:
    return sum((attached_blob(envelope) or (b"", 0))[1] for envelope in envelopes)

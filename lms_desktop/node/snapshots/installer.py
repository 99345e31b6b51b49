"""Installs a snapshot on a guest that has joined but has not started Raft yet.

The guest verifies who the voters are, and picks the newest snapshot that a majority of them sign. Chunks come
from any peer and are verified against the manifest before they are parsed. All rows and the log's new base
are written in one transaction, so a crash or a full disk leaves an empty ledger. After any failure the guest
tries another snapshot, and finally replays the log.
"""

import asyncio
import contextlib
import logging
import sqlite3
import time
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Collection, Mapping
from functools import partial
from types import MappingProxyType
from typing import Final

from lms_desktop.config import Provisioning
from lms_desktop.node.errors import DiskFullError, PeerError
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.snapshots import rows
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.node.transport.authenticator import AllowList
from lms_desktop.node.transport.cluster_file import LocalMachine
from lms_desktop.node.transport.parts import MAX_WHOLE_BYTES
from lms_desktop.node.transport.peer_selector import PeerSelector
from lms_desktop.node.transport.peer_transport import PeerTransport
from lms_desktop.protocol.peers import GetSnapshotChunk, GetSnapshotOffer, SnapshotManifest, SnapshotOffer
from lms_desktop.trust.genesis import Genesis
from lms_desktop.trust.hashes import hash_snapshot_chunk
from lms_desktop.trust.primitives import random_bytes
from lms_desktop.trust.statements import (
    snapshot_statement,
)
from lms_desktop.trust.voter_chain import VoterKeys, is_signed_by_majority, verify_voters
from lms_desktop.wire import InvalidDataError

MAX_ATTEMPTS: Final = 3
DOWNLOAD_WINDOW: Final = 3
"""Chunks in flight."""
RETRY_DELAY_S: Final = 0.2
_log = logging.getLogger(__name__)


class SnapshotUnavailableError(Exception):
    """No reachable peer has an intact copy of a chunk."""


def discard_snapshot(storage: LogStorage, ledger: Ledger) -> None:
    """Empty the log and ledger if they started from a snapshot. The outbox is not affected."""
    if storage.snapshot_index:
        ledger.rebuild()
        storage.clear()


class SnapshotInstaller:
    """Fills an empty log and ledger from a snapshot. `on_progress` is given a percentage."""

    def __init__(
        self,
        me: LocalMachine,
        provisioning: Provisioning,
        storage: LogStorage,
        ledger: Ledger,
        transport: PeerTransport,
        on_progress: Callable[[int], None],
    ) -> None:
        self._me = me
        self._cluster = me.cluster
        self._pin = provisioning.voter_pin
        self._storage = storage
        self._ledger = ledger
        self._transport = transport
        self._timeouts = transport.timeouts
        self._on_progress = on_progress
        self._selector = PeerSelector(transport, transport.timeouts.blob_peer_backoff_s)
        seeds = {seed.curve_public for seed in provisioning.seeds}
        self._candidates = {number for number, peer in me.cluster.peers.items() if peer.curve_public in seeds}
        self._failed: set[SnapshotManifest] = set()
        self._offer_deadline = 0.0
        self._offer_bytes: Counter[int] = Counter()

    async def run(self) -> bool:
        """Return True if a snapshot was installed, or False if the log must be replayed."""
        self._transport.set_header(self._me.header)
        self._transport.set_peers(self._cluster.peers)
        keys = {peer.curve_public: number for number, peer in self._cluster.peers.items()}
        self._transport.authenticator.set_allow_list(AllowList(MappingProxyType(keys)))
        for _ in range(MAX_ATTEMPTS):
            choice = await self._choose()
            if choice is None:
                break
            manifest, sources = choice
            try:
                await self._install(manifest, sources)
            except (SnapshotUnavailableError, DiskFullError, InvalidDataError, sqlite3.Error) as error:
                _log.warning("could not install the snapshot at entry %d: %s", manifest.position.index, error)
                self._failed.add(manifest)
            else:
                _log.info("installed the snapshot at entry %d", manifest.position.index)
                return True
        _log.info("no valid snapshot is available; replaying the log")
        return False

    # --- Choosing ---

    async def _choose(self) -> tuple[SnapshotManifest, set[int]] | None:
        """Poll peers until a snapshot is certified or none can be. Return it with its likely sources."""
        nonce = random_bytes(16)
        self._offer_deadline = time.monotonic() + self._timeouts.snapshot_wait_s
        offers: dict[int, SnapshotOffer] = {}
        voter_sets: dict[int, VoterKeys] = {}
        polls: dict[int, asyncio.Task[None]] = {}
        changed = asyncio.Event()

        async def poll(machine: int) -> None:
            timeout_s = self._timeouts.transfer_request_timeout_s
            while True:
                with contextlib.suppress(PeerError, InvalidDataError):
                    offer = await self._transport.request(
                        machine, GetSnapshotOffer(nonce), timeout_s, partial(self._on_offer_progress, machine)
                    )
                    if offer is not None and offer != offers.get(machine):
                        offers[machine] = offer
                        if (voters := self._verify_voters(offer)) is not None:
                            voter_sets[machine] = voters
                            self._candidates.update(dict(voters))
                        changed.set()
                await asyncio.sleep(RETRY_DELAY_S)

        try:
            while time.monotonic() < self._offer_deadline:
                for machine in {*self._candidates, *self._transport.online_peers()} - polls.keys():
                    polls[machine] = asyncio.create_task(poll(machine))
                with contextlib.suppress(TimeoutError):
                    await asyncio.wait_for(changed.wait(), RETRY_DELAY_S)
                changed.clear()
                signatures = self._usable_snapshots(offers)
                choice = self._newest_certified(signatures, set(voter_sets.values()), nonce)
                if choice is not None:
                    return choice
                holders = {machine for signed in signatures.values() for machine in signed}
                without = {machine for machine, offer in offers.items() if not offer.pending} - holders
                if voter_sets and all(_blocks_majority(without, voters) for voters in voter_sets.values()):
                    break
            return None
        finally:
            await asyncio.gather(*map(cancel_and_wait, polls.values()))

    def _on_offer_progress(self, machine: int, size: int) -> None:
        """Extend the wait for snapshot offers while a long offer is still arriving over a slow link."""
        if size > max(self._offer_bytes[machine], MAX_WHOLE_BYTES):
            self._offer_bytes[machine] = size
            self._offer_deadline = time.monotonic() + self._timeouts.snapshot_wait_s

    def _newest_certified(
        self,
        signatures: Mapping[SnapshotManifest, Mapping[int, bytes]],
        voter_sets: Collection[VoterKeys],
        nonce: bytes,
    ) -> tuple[SnapshotManifest, set[int]] | None:
        """Return the newest snapshot that a majority of voters has signed, and its likely sources."""
        for manifest in sorted(signatures, key=lambda offered: -offered.position.index):
            statement = snapshot_statement(self._cluster.cluster_id, nonce, manifest)
            signed = signatures[manifest]
            for voters in voter_sets:
                if is_signed_by_majority(voters, statement, signed.items()):
                    return manifest, {*signed, *dict(voters)}
        return None

    def _verify_voters(self, offer: SnapshotOffer) -> VoterKeys | None:
        genesis = Genesis.parse(offer.genesis)
        if genesis.cluster_id != self._cluster.cluster_id:
            return None
        return verify_voters(genesis, self._cluster.epoch_id, offer.voters, self._pin)

    def _usable_snapshots(
        self, offers: Mapping[int, SnapshotOffer]
    ) -> dict[SnapshotManifest, dict[int, bytes]]:
        """Return the unverified signatures, by machine, of each snapshot of this epoch and schema."""
        expected = self._cluster.epoch, self._cluster.epoch_id, rows.hash_schema(self._storage.db)
        signatures: defaultdict[SnapshotManifest, dict[int, bytes]] = defaultdict(dict)
        for machine, offer in offers.items():
            for manifest, signature in offer.snapshots:
                is_compatible = (manifest.epoch, manifest.epoch_id, manifest.schema) == expected
                if is_compatible and manifest not in self._failed:
                    signatures[manifest][machine] = signature
        return signatures

    # --- Installing ---

    async def _install(self, manifest: SnapshotManifest, sources: set[int]) -> None:
        storage = self._storage
        db = self._storage.db
        with storage.bulk_transaction():
            statements = rows.prepare_load(db)
            await self._load_chunks(manifest, sources)
            for statement in statements:
                db.execute(statement)
                await asyncio.sleep(0)
            state = db.execute("SELECT applied, head, digest FROM ledger_state").fetchone()
            if state != (manifest.position.index, manifest.position.head, manifest.state_digest):
                raise InvalidDataError("The snapshot's rows do not match its manifest.")
            # An outbox that survived the reboot may have copies of erased commands.
            db.execute("INSERT OR IGNORE INTO erasures SELECT position, NULL FROM school_erased")
            storage.start_from_snapshot(
                manifest.position, manifest.configuration_index, manifest.configuration
            )
        self._ledger.reload()

    async def _load_chunks(self, manifest: SnapshotManifest, sources: set[int]) -> None:
        count = len(manifest.chunks)
        downloads: deque[asyncio.Task[bytes]] = deque()
        try:
            for number in range(count):
                self._on_progress(100 * number // count)
                for ahead in range(number + len(downloads), min(count, number + DOWNLOAD_WINDOW)):
                    downloads.append(asyncio.create_task(self._download(manifest, ahead, sources)))
                rows.load_chunk(self._storage.db, await downloads.popleft())
        finally:
            await asyncio.gather(*map(cancel_and_wait, downloads))

    async def _download(self, manifest: SnapshotManifest, number: int, sources: set[int]) -> bytes:
        """Return a verified chunk. Unreachable peers leave `sources` once another has served it."""
        request = GetSnapshotChunk(manifest.position.index, number)
        deadline = time.monotonic() + self._timeouts.segment_stall_timeout_s
        lacking = set[int]()
        unreachable = set[int]()

        async def fetch(machine: int) -> bytes | None:
            try:
                chunk = await self._selector.request(machine, request)
            except PeerError as error:
                if error.code != "busy":
                    unreachable.add(machine)
                return None
            if chunk is not None and hash_snapshot_chunk(chunk) == manifest.chunks[number][1]:
                sources.difference_update(unreachable)
                sources.add(machine)
                return chunk
            if chunk is not None:
                _log.warning("machine %d sent a corrupt snapshot chunk", machine)
                self._selector.back_off(machine)
            lacking.add(machine)
            return None

        while sources - lacking and (time.monotonic() < deadline or self._selector.is_receiving):
            chunk = await self._selector.fetch_from_any(lambda: list(sources - lacking), fetch)
            if chunk is not None:
                return chunk
            await asyncio.sleep(RETRY_DELAY_S)
        raise SnapshotUnavailableError(f"no reachable computer has chunk {number}")


def _blocks_majority(machines: Collection[int], voters: VoterKeys) -> bool:
    return 2 * sum(machine in machines for machine, _ in voters) >= len(voters)

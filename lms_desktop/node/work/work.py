"""A node's part in people's work: its outbox and its files, and what apps ask of them and of the ledger."""

import asyncio
import contextlib
from collections.abc import Coroutine, Sequence
from types import GenericAlias
from typing import Final

from msgspec import Raw

from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.blobs.swarm import Swarm
from lms_desktop.node.blobs.wanted import Replicator, Wanted
from lms_desktop.node.consensus.host import Host
from lms_desktop.node.consensus.proposals import Proposals
from lms_desktop.node.errors import RequestRefused
from lms_desktop.node.ledger.erasing import file_of
from lms_desktop.node.ledger.ledger import EntryOutcome
from lms_desktop.node.links.local import LocalServer
from lms_desktop.node.links.school_file import ThisMachine
from lms_desktop.node.tutoring.tutoring import Tutoring
from lms_desktop.node.work.claiming import Claiming
from lms_desktop.node.work.delivery import Delivery
from lms_desktop.node.work.forgetting import Forgetting
from lms_desktop.node.work.holding import Holding
from lms_desktop.node.work.keeping import COURSE_FILE_KINDS, Keeping
from lms_desktop.node.work.orphans import OrphanTracker
from lms_desktop.node.work.outbox import Outbox
from lms_desktop.node.work.outbox_file import Item
from lms_desktop.node.work.planned import Planned
from lms_desktop.node.work.receipts import Receipts
from lms_desktop.protocol import local
from lms_desktop.protocol.calls import MAX_MESSAGE
from lms_desktop.protocol.consensus import Entry, EntryType
from lms_desktop.protocol.local import ItemState, OutboxItem
from lms_desktop.school.materials import material_manifests
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.queries import QUERIES
from lms_desktop.school.submissions import submission_manifests
from lms_desktop.translation import N_
from lms_desktop.trust.envelope import Envelope, split_payload
from lms_desktop.trust.manifest import Manifest
from lms_desktop.trust.wire import WireError, decode, encode

PAGE_BYTES: Final = MAX_MESSAGE - 1024
_FILES = Changes.MATERIALS | Changes.ASSIGNMENTS | Changes.SUBMISSIONS | Changes.DRAFTS | Changes.MACHINES


class Work:
    """Create on the node's loop, then `start`; `close` ends it. `outbox` and `store` are opened by the
    caller, because both may have to tell IT something (a damaged file, a full disk) before there is
    anything to wire. `tutoring` hears what changed, and what was erased.
    """

    def __init__(
        self,
        me: ThisMachine,
        host: Host,
        server: LocalServer,
        store: BlobStore,
        outbox: Outbox,
        tutoring: Tutoring,
    ) -> None:
        self._host = host
        self._ledger = host.ledger
        self._db = db = host.ledger.db
        self._server = server
        self._store = store
        self._outbox = outbox
        self._tutoring = tutoring
        self._online = online = host.links.online
        self._swarm = swarm = Swarm(store, host.links)
        self._receipts = Receipts(me, host, outbox)
        self._keeping = keeping = Keeping(me, host, store, swarm, outbox, self._receipts, self._tell)
        self._orphans = OrphanTracker(me, host, outbox, server)
        self.proposals = Proposals(host)
        self._delivery = Delivery(outbox, host, self.proposals, keeping, self._tell)
        self.replicator = Replicator(store, swarm, self._wanted, self._referenced, online)
        self._forgetting = Forgetting(
            db, store, outbox, self.replicator, self._referenced, keeping.leave, tutoring.forget
        )
        self._holding = Holding(host, swarm, outbox, self.proposals, keeping, self._tell)
        self.planned = Planned(me, host, store, swarm, self.proposals)
        self._claiming = Claiming(me, host, outbox, self.proposals)
        self._answer_apps(server)
        host.on_applied(self._applied)

    def start(self) -> None:
        """Take up what an earlier run left."""
        self._orphans.start()
        self._keeping.start(self._orphans.blocks)
        self._delivery.start()
        self._delivery.resume()
        self.replicator.start()
        self._holding.start()
        self._forgetting.start()
        self._claiming.start()

    async def close(self) -> None:
        """Stop; what is open goes on at the next start."""
        await self._orphans.close()
        await self._claiming.close()
        await self.planned.close()
        await self._holding.close()
        self._delivery.close()
        await self._forgetting.close()
        await self._keeping.close()
        await self.replicator.close()
        await self._swarm.close()
        await self._outbox.close()

    @property
    def full(self) -> str:
        """Why this machine has no room for more files, empty where it has."""
        return self._store.full

    def unsafe(self) -> int:
        """How many items would be lost, or late, if this machine's disk were set back now: those without an
        outcome, and accepted ones whose file does not lie on two keepers (this one counted, if it is one)."""
        others = self._keeping.others()
        wanted = min(1 if self._ledger.is_keeper(self._host.machine) else 2, len(others))
        return sum(_is_unsafe(item, wanted) for item in self._outbox.items.values())

    # --- what apps ask ---

    def _answer_apps(self, server: LocalServer) -> None:
        server.on(local.RunQuery, self._query)
        server.on(local.GetEntry, self._entry)
        server.on(local.GetCommand, self._command)
        server.on(local.GetDecision, self._decision)
        server.on(local.Submit, self._submit)
        server.on(local.Drop, lambda asked: _saved_record(self._delivery.drop(asked.envelope)))
        server.on(local.ListOutbox, self._items)
        server.on(local.GetEnvelope, self._envelope)
        server.on(local.GetReceipt, self._receipt)
        server.on(local.ListEarlierReceipts, self._earlier_receipts)
        server.on(local.PutManifest, self._put_manifest)
        server.on(local.PutChunk, self._put_chunk)
        server.on(local.FetchManifest, lambda asked: self._swarm.manifest(asked.name, self._online))
        server.on(local.FetchChunk, lambda asked: self._swarm.chunk(asked.name, self._online))
        server.on(local.ListRoom, lambda _asked: self._keeping.rooms())

    def _query(self, asked: local.RunQuery) -> local.RowsPage:
        query = QUERIES.get(asked.name)
        if query is None:
            raise RequestRefused(
                "unknown",
                f"This node has no query “{asked.name}”",
                next_step=N_("Start LMS Desktop again; if that does not help, update it on this computer."),
            )
        kinds = GenericAlias(tuple, query.arguments)
        arguments = decode(kinds, bytes(asked.arguments), limit=MAX_MESSAGE)
        found = query.run(self._db, *arguments)
        rows: list[Raw] = []
        size = 0
        for place in range(asked.start, len(found)):
            row = encode(found[place])
            size += len(row)
            if rows and size > PAGE_BYTES:
                return local.RowsPage(self._ledger.applied, Raw(encode(rows)), place)
            rows.append(Raw(row))
        return local.RowsPage(self._ledger.applied, Raw(encode(rows)), None)

    def _entry(self, asked: local.GetEntry) -> local.DecidedEntry | None:
        verdict = self._ledger.verdict_at(asked.index)
        entry = self._host.entry(asked.index) if verdict is not None else None
        if entry is None or verdict is None:
            return None
        voters = tuple(map(tuple, self._ledger.voters_since(asked.index)))
        return local.DecidedEntry(entry.head, entry.stamp, *verdict, voters)

    def _command(self, asked: local.GetCommand) -> bytes | None:
        entry = self._host.entry(asked.index) if self._ledger.verdict_at(asked.index) is not None else None
        if entry is not None and entry.type == EntryType.COMMAND:
            with contextlib.suppress(WireError):
                return split_payload(entry.payload)[0]
        return None

    def _decision(self, asked: local.GetDecision) -> local.Decision | None:
        settled = self._ledger.outcome(*asked.key)
        return None if settled is None else local.Decision(settled.index, settled.code, settled.stamp)

    def _submit(self, asked: local.Submit) -> Coroutine[None, None, OutboxItem]:
        if asked.manifest is not None:
            return self._submit_file(asked, asked.manifest)
        return _saved_record(self._delivery.submit(asked.envelope, None, asked.label))

    async def _submit_file(self, asked: local.Submit, manifest: bytes) -> OutboxItem:
        if (file_of(Envelope.parse(asked.envelope)) or (None,))[0] != manifest:
            raise RequestRefused(
                "malformed", N_("The command does not bring the file that it was given with")
            )
        if await asyncio.to_thread(self._missing, manifest):
            raise RequestRefused(
                "missing_chunks",
                N_("The file is not whole on this computer yet"),
                next_step=N_("Choose the file again."),
            )
        return await _saved_record(self._delivery.submit(asked.envelope, manifest, asked.label))

    async def _items(self, asked: local.ListOutbox) -> tuple[OutboxItem, ...]:
        return tuple(item.as_record() for item in await self._outbox.listed(asked.author))

    def _envelope(self, asked: local.GetEnvelope) -> bytes | None:
        item = self._outbox.items.get(asked.key)
        return None if item is None else item.envelope.raw

    async def _receipt(self, asked: local.GetReceipt) -> local.SignedReceipt | None:
        kept = await self._keeping.receipt(asked.key)
        return None if kept is None else local.SignedReceipt(*kept)

    async def _earlier_receipts(self, asked: local.ListEarlierReceipts) -> tuple[bytes, ...]:
        return tuple(await self._outbox.earlier_receipts(asked.author, asked.start))

    async def _put_manifest(self, asked: local.PutManifest) -> tuple[bytes, ...]:
        manifest = Manifest.decode(asked.manifest)
        name = await asyncio.to_thread(self._store.put_manifest, asked.manifest)
        missing = await asyncio.to_thread(self._missing, name)
        if not missing:
            self._outbox.trace("all-chunks-stored")
        return tuple(manifest.hashes[position] for position in missing)

    def _missing(self, name: bytes) -> list[int]:
        manifest = self._store.manifest(name)
        return [0] if manifest is None else self._store.missing(manifest)

    async def _put_chunk(self, asked: local.PutChunk) -> None:
        await asyncio.to_thread(self._store.put_chunk, asked.name, asked.data)
        self._outbox.trace("chunk-stored")

    # --- what they are told ---

    def _tell(self, item: Item) -> None:
        self._server.publish(local.ItemChanged(item.as_record()))

    def _applied(self, _entries: Sequence[Entry], outcomes: Sequence[object]) -> None:
        changes = Changes.NOTHING
        for outcome in outcomes:
            assert isinstance(outcome, EntryOutcome)
            changes |= outcome.changes
        if changes:
            self._server.publish(local.Changed(int(changes), self._ledger.applied))
            self._tutoring.changed(changes)
        if changes & Changes.ERASED:
            self._host.raft.forget(self._ledger.applied)
            self._forgetting.poke(changes)
        if changes & _FILES:
            self.replicator.poke()

    def _wanted(self, after: int) -> Wanted:
        materials = material_manifests(self._db)
        if not self._ledger.is_keeper(self._host.machine):
            return Wanted(materials, ())
        return Wanted(materials, submission_manifests(self._db, after))

    def _referenced(self) -> set[bytes] | None:
        if self._ledger.applied < self._host.raft.commit or not self._orphans.loaded:
            return None
        named = {*material_manifests(self._db), *(manifest for manifest, _ in submission_manifests(self._db))}
        named |= self._holding.files() | self._orphans.files()
        for item in self._outbox.items.values():
            if item.manifest is not None:
                named.add(item.manifest)
            elif item.open and item.envelope.kind in COURSE_FILE_KINDS and (file := file_of(item.envelope)):
                named.add(file[0])
        return named


async def _saved_record(saved: asyncio.Future[Item]) -> OutboxItem:
    """The item, once it is durable; it is saved whether or not anybody waits for that."""
    return (await asyncio.shield(saved)).as_record()


def _is_unsafe(item: Item, wanted: int) -> bool:
    if item.state in (ItemState.SAVED, ItemState.SENDING):
        return True
    return item.state is ItemState.ACCEPTED and item.manifest is not None and len(item.tickets) < wanted

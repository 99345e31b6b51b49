"""Publishes scheduled drafts. A storage node that has a draft's wrapped key decrypts it when due.

Storage nodes try at staggered times, starting with the leader, whose clock timestamps the entry. An
unresponsive node delays the others by one interval, and if two propose at once the first wins. A fast clock
cannot publish early, because the rules use cluster time.

A node can neither alter a draft nor read extensions, so it leaves two kinds for an instructor's app. These
are files with hidden content that a release before 0.7.0 scheduled (`clean_scheduled_files`), and solutions
to work that may have been extended since (`publish_overdue`).
"""

import asyncio
import logging
import threading
from collections.abc import AsyncIterator, Sequence
from typing import Final

from msgspec import Raw

from lms_desktop.documents.office.conversion import (
    UNCHECKED_PROBLEMS,
    ConversionResult,
    can_hide_content,
    inspect_document,
)
from lms_desktop.node.blobs.store import BlobStore
from lms_desktop.node.blobs.swarm import Swarm
from lms_desktop.node.consensus.host import RaftHost
from lms_desktop.node.consensus.proposals import ProposalRouter
from lms_desktop.node.errors import NodeError
from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.node.transport.cluster_file import LocalMachine
from lms_desktop.school import rules
from lms_desktop.school.courses.assignments import AssignmentPublish
from lms_desktop.school.courses.drafts import DraftContent, DraftRow, draft_reference, list_due_drafts
from lms_desktop.school.courses.earlier_schedules import is_earlier_schedule
from lms_desktop.school.courses.materials import MaterialPublish
from lms_desktop.school.courses.overrides import may_have_been_extended
from lms_desktop.school.schema import Command
from lms_desktop.trust.envelope import CLIENT_SESSION_BYTES, Envelope, encode_payload
from lms_desktop.trust.item_encryption import EncryptionContext, decrypt_item, unwrap_item_key
from lms_desktop.trust.manifest import PLAIN_CHUNK_BYTES, Manifest, chunk_hash
from lms_desktop.trust.primitives import EncryptionKey, random_bytes
from lms_desktop.trust.receipts import FileEntry
from lms_desktop.wire import InvalidDataError, decode, encode

RETRY_DELAY_S: Final = 30.0
"""The delay after a draft failed to decrypt or was rejected."""
_log = logging.getLogger(__name__)


class _HeldBackError(Exception):
    """Only an instructor's app can decide whether to publish a draft."""


class ScheduledPublisher:
    """Publishes the scheduled drafts that this storage node can decrypt."""

    def __init__(
        self, me: LocalMachine, host: RaftHost, store: BlobStore, swarm: Swarm, proposals: ProposalRouter
    ) -> None:
        self._identity = me.identity
        self._cluster_id = me.cluster.cluster_id
        self._host = host
        self._ledger = host.ledger
        self._store = store
        self._swarm = swarm
        self._proposals = proposals
        self._attempt_at: dict[int, float] = {}
        """The event loop time at which this node will try each due draft."""
        self._proposed: dict[int, Envelope] = {}
        self._held_back: set[int] = set()
        self._task: asyncio.Task[None] | None = None

    async def close(self) -> None:
        """Cancel any publication in progress. It is retried after the next boot."""
        await cancel_and_wait(self._task)

    def tick(self) -> None:
        """Publish the drafts that are due. Call this once a second."""
        if self._host.leader is None or not (self._task is None or self._task.done()):
            return
        if not self._host.health.clock.is_in_sync:  # a premature attempt would leave plaintext in the log
            return
        now = asyncio.get_running_loop().time()
        due = list_due_drafts(self._ledger.db, self._host.cluster_time_ms())
        self._held_back.intersection_update(row.draft for row in due)
        decryptable = [
            row for row in due if self._host.machine in _key_holders(row) and row.draft not in self._held_back
        ]
        self._attempt_at = {
            row.draft: self._attempt_at.get(row.draft) or now + self._stagger_delay_s(row)
            for row in decryptable
        }
        self._proposed = {
            draft: envelope for draft, envelope in self._proposed.items() if draft in self._attempt_at
        }
        ready = [row for row in decryptable if self._attempt_at[row.draft] <= now]
        if ready:
            self._task = asyncio.create_task(self._publish(ready))

    def _stagger_delay_s(self, row: DraftRow) -> float:
        """Return how long to wait for the storage nodes that go before this one."""
        online = {*self._host.transport.online_peers(), self._host.machine}
        storage_nodes = sorted(
            _key_holders(row) & online, key=lambda machine: (machine != self._host.leader, machine)
        )
        return storage_nodes.index(self._host.machine) * self._host.timeouts.publish_stagger_s

    async def _publish(self, ready: list[DraftRow]) -> None:
        for row in ready:
            envelope = None
            try:
                envelope = await self._envelope(row)
            except _HeldBackError as reason:
                _log.info("a scheduled draft waits for an instructor: %s", reason)
                self._held_back.add(row.draft)
            except (NodeError, OSError, InvalidDataError, KeyError) as error:
                _log.warning("could not publish a scheduled draft: %s", error)
            if envelope is None:
                self._attempt_at[row.draft] = asyncio.get_running_loop().time() + RETRY_DELAY_S
                self._proposed.pop(row.draft, None)
            else:
                self._proposed[row.draft] = envelope
                self._proposals.submit([(envelope, encode_payload(envelope.raw, []))])

    async def _envelope(self, row: DraftRow) -> Envelope | None:
        """Return the draft's publish command, reused until it commits, or None if it is rejected."""
        previous = self._proposed.get(row.draft)
        if previous is None:
            return self._sign(await self._decrypt_draft(row))
        return previous if self._ledger.outcome(previous.author, previous.client_session, 0) is None else None

    async def _decrypt_draft(self, row: DraftRow) -> Command:
        """Decrypt a draft and its files, and return the command that publishes it.

        Raises `_HeldBackError`, `NodeError`, `InvalidDataError`, or `KeyError` for an unknown command kind.
        """
        context = EncryptionContext(DraftContent.TYPE, row.course, 0, row.author, row.client_session, row.seq)
        wrapped_key = next(
            wrapped_key for wrapped_key in row.wrapped_keys if wrapped_key.key == self._host.machine
        )
        key = unwrap_item_key(
            wrapped_key.ciphertext, EncryptionKey(self._identity.curve.seed), row.commitment, context
        )
        draft = decode(DraftContent, decrypt_item(key, row.ciphertext, context))
        reference = draft_reference(row.draft, draft)
        fields: list[object] = [row.course, Raw(draft.content), reference]
        if draft.quiz is not None:
            fields.append(draft.quiz)
        command = decode(rules.COMMAND_SPECS[draft.kind].command, encode(fields))
        if isinstance(command, MaterialPublish) and command.content.solutions is not None:
            solved = command.content.solutions.assignment
            if may_have_been_extended(self._ledger.db, solved, row.draft, self._host.cluster_time_ms()):
                raise _HeldBackError("it solves work that may have been extended")
        if row.manifest is not None:
            if is_earlier_schedule(self._ledger.db, row.draft):
                files = _list_files(command)
                await _require_nothing_hidden(files, self._read_chunks(row.manifest, draft, row.course))
            await self._store_files(self._read_chunks(row.manifest, draft, row.course))
        return command

    async def _read_chunks(
        self, encrypted_manifest: bytes, draft: DraftContent, course: int
    ) -> AsyncIterator[bytes]:
        """Yield the plaintext of the draft's files."""
        online = self._host.transport.online_peers
        key = draft.file_key(course)
        digests = Manifest.decode(await self._swarm.fetch_manifest(encrypted_manifest, online)).hashes
        for number, digest in enumerate(digests):
            ciphertext = await self._swarm.fetch_chunk(digest, online)
            last = number == len(digests) - 1
            yield await asyncio.to_thread(key.decrypt_chunk, number, ciphertext, last=last)

    async def _store_files(self, chunks: AsyncIterator[bytes]) -> None:
        """Store a draft's files as the plaintext blob that its content references."""
        hashes = []
        size = 0
        async for data in chunks:
            hashes.append(chunk_hash(data))
            size += len(data)
            await asyncio.to_thread(self._store.put_chunk, hashes[-1], data)
        manifest = Manifest(size, PLAIN_CHUNK_BYTES, tuple(hashes))
        await asyncio.to_thread(self._store.put_manifest, manifest.encode())

    def _sign(self, command: Command) -> Envelope | None:
        """Sign the command as this machine. Return None if a dry run rejects it."""
        command_id = self._host.machine, random_bytes(CLIENT_SESSION_BYTES), 0
        body = command.body()
        context = rules.CommandContext(1 << 62, self._host.cluster_time_ms(), *command_id, self._cluster_id)
        if rules.dry_run(self._ledger.db, command.KIND, body, context):
            return None
        return Envelope(*command_id, command.KIND, body).sign(self._cluster_id, self._identity.signing)


def _key_holders(row: DraftRow) -> set[int]:
    return {wrapped_key.key for wrapped_key in row.wrapped_keys}


def _list_files(command: Command) -> Sequence[FileEntry]:
    if isinstance(command, AssignmentPublish | MaterialPublish) and command.content.files is not None:
        return command.content.files.files
    return ()


async def _require_nothing_hidden(files: Sequence[FileEntry], chunks: AsyncIterator[bytes]) -> None:
    """Inspect the files, which `chunks` has one after the other. Raises `_HeldBackError`."""
    unread = bytearray()
    stop = threading.Event()
    try:
        for file in files:
            while len(unread) < file.size and (chunk := await anext(chunks, b"")):
                unread += chunk
            if file.size and can_hide_content(file.name):
                result = await asyncio.to_thread(_inspect, file, unread, stop)
                if result.hidden or result.problem in UNCHECKED_PROBLEMS:
                    raise _HeldBackError("it may have hidden content")
            del unread[: file.size]
    finally:
        stop.set()


def _inspect(file: FileEntry, unread: bytearray, stop: threading.Event) -> ConversionResult:
    # LibreOffice has no sandbox, so it must not run beside the node's keys.
    return inspect_document(file.name, bytes(unread[: file.size]), stop, use_libreoffice=False)

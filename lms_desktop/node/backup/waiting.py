"""Saves the changes that are waiting to sync in a backup, and offers them to their authors after a repair.

A change is saved as its author signed and encrypted it. Its label in the outbox is left out, because that can
quote encrypted content. A repair sends nothing: it writes the changes to an archived outbox, where
`outbox.orphan_reader` finds them, so that each author decides whether they are still wanted.
"""

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.backup.format import MAX_CONTENT_BYTES, BackedUpChange, BackedUpChanges
from lms_desktop.backup.writer import split_into_batches
from lms_desktop.node.ledger.erasure import attached_blob, referenced_blobs
from lms_desktop.node.ledger.view import LedgerView
from lms_desktop.node.outbox import outbox_db
from lms_desktop.node.outbox.hinted_handoff import HANDOFF_DIR
from lms_desktop.node.storage import database
from lms_desktop.school.audit.audit import list_last_erasures
from lms_desktop.school.people.people import active_signing_key
from lms_desktop.school.rules import COMMAND_SPECS, has_trait
from lms_desktop.school.schema import Trait
from lms_desktop.school.submissions.submissions import Submission
from lms_desktop.system import filesystem
from lms_desktop.trust.envelope import Envelope
from lms_desktop.wire import InvalidDataError, decode, encode

_SELECT_WAITING = """
SELECT envelope, queued_ms FROM outbox_items WHERE code IS NULL OR (code = 0 AND position > ?)
ORDER BY queued_ms, author, client_session, seq
"""


class WaitingSnapshot:
    """The changes in a data folder's outboxes that the log up to `index`, with hash `head`, does not have.

    The limits of an outbox bound its size.

    Attributes:
        blobs: The manifests that the changes refer to.
        unreadable: How many changes are damaged. The rest of a damaged outbox counts as one.
    """

    def __init__(self, data: Path, index: int, head: bytes) -> None:
        self.blobs: set[bytes] = set()
        self.unreadable = 0
        self._index = index
        self._head = head
        self._queued_ms: dict[bytes, int] = {}
        for folder in (data, data / HANDOFF_DIR):
            try:
                self._read(folder / outbox_db.FILE_NAME)
            except sqlite3.Error:
                self.unreadable += 1

    def _read(self, path: Path) -> None:
        if not path.exists():
            return
        with closing(database.connect_reader(path)) as db:
            for raw, queued_ms in db.execute(_SELECT_WAITING, (self._index,)):
                try:
                    envelope = Envelope.parse(raw)
                except InvalidDataError:
                    self.unreadable += 1
                    continue
                if not has_trait(envelope.kind, Trait.BOOKKEEPING):
                    self.blobs.update(referenced_blobs(envelope))
                    self._queued_ms[raw] = queued_ms

    def __len__(self) -> int:
        return len(self._queued_ms)

    def parts(self) -> Iterator[bytes]:
        """Yield the changes in batches, each an encoded `BackedUpChanges`."""
        for batch in split_into_batches(self._queued_ms):
            changes = tuple(BackedUpChange(raw, self._queued_ms[raw]) for raw in batch)
            yield encode(BackedUpChanges(self._index, self._head, changes))


@dataclass(frozen=True, slots=True)
class OfferedChanges:
    """What became of a batch of waiting changes. Those that the ledger already has are not counted.

    Attributes:
        withheld: How many were erased, have a revoked signature, or depend on records that are lost.
        blobs: The manifests of the offered changes' files, which the caller must copy from the backup.
    """

    offered: int
    withheld: int
    blobs: frozenset[bytes]


def offer_waiting_changes(data: Path, ledger: LedgerView, content: bytes) -> OfferedChanges:
    """Durably store a backup's waiting changes for their authors to review. Repeating it has no effect.

    Args:
        data: The data folder. Its node lists the changes from its next start.
        ledger: The repaired ledger, with all its entries applied.
        content: One result of `BackupReader.waiting`.

    Raises:
        InvalidDataError: The content is malformed.
        OSError, sqlite3.Error: The disk cannot be written.
    """
    batch = decode(BackedUpChanges, content, limit=MAX_CONTENT_BYTES)
    unsent = [item for item in map(_to_item, batch.changes) if ledger.outcome(*item.key) is None]
    offered = [item for item in unsent if _may_offer(ledger, batch, item)]
    if offered:
        folder = data / outbox_db.FROM_BACKUPS_FOLDER
        folder.mkdir(mode=0o700, exist_ok=True)
        with closing(outbox_db.connect(folder / outbox_db.FILE_NAME)) as db, db:
            db.execute("BEGIN IMMEDIATE")
            db.executemany(outbox_db.INSERT_ITEM, [item.to_row() for item in offered])
        filesystem.fsync_directory(data)
    blobs = frozenset(blob for item in offered for blob in referenced_blobs(item.envelope))
    return OfferedChanges(len(offered), len(unsent) - len(offered), blobs)


def _to_item(change: BackedUpChange) -> outbox_db.Item:
    envelope = Envelope.parse(change.envelope)
    blob = attached_blob(envelope)
    return outbox_db.Item(envelope, None if blob is None else blob[0], "", change.queued_ms)


def _may_offer(ledger: LedgerView, batch: BackedUpChanges, item: outbox_db.Item) -> bool:
    envelope = item.envelope
    if not _is_authorised(ledger, envelope):
        return False
    # In another history, the numbers that a change mentions may belong to other people.
    position = ledger.position_at(batch.index)
    is_same_history = position is not None and position[0] == batch.head
    if not is_same_history and not has_trait(envelope.kind, Trait.RESENT):
        return False
    try:
        command = decode(COMMAND_SPECS[envelope.kind].command, envelope.body)
    except (KeyError, InvalidDataError):
        return False
    subject = getattr(command, "student", None) or envelope.author
    erasures = list_last_erasures(ledger.db, (envelope.author, subject))
    return not any(erasure.covers(item.queued_ms, batch.index) for erasure in erasures)


def _is_authorised(ledger: LedgerView, envelope: Envelope) -> bool:
    """A replaced key may have been stolen. It suffices for a submission, which its student can only open."""
    if envelope.kind == Submission.KIND:
        return ledger.is_signed_by_any_key(envelope)
    return active_signing_key(ledger.db, envelope.author) is not None and ledger.is_signed(envelope)

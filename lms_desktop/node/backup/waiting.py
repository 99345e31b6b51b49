"""Saves the changes that are waiting to sync in a backup, and offers them to their authors after a repair.

A change is saved as its author signed and encrypted it. Its label in the outbox is left out, because that can
quote encrypted content. A repair sends nothing: it writes the changes to an archived outbox, where
`outbox.orphan_reader` finds them, so that each author decides whether they are still wanted.
"""

import sqlite3
from collections.abc import Callable, Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.backup.format import MAX_CONTENT_BYTES, BackedUpChange, BackedUpChanges
from lms_desktop.backup.writer import split_into_batches
from lms_desktop.node.errors import NodeError
from lms_desktop.node.ledger.erasure import attached_blob, referenced_blobs
from lms_desktop.node.ledger.view import LedgerView
from lms_desktop.node.outbox import orphan_status, outbox_db
from lms_desktop.node.outbox.hinted_handoff import HANDOFF_DIR
from lms_desktop.node.outbox.orphan_reader import (
    ArchivedKeys,
    OnDamage,
    read_orphans,
    read_submissions,
    write_restored_keys,
)
from lms_desktop.node.storage import database
from lms_desktop.node.transport.cluster_file import ClusterInfo, load_cluster_info
from lms_desktop.school.audit.audit import list_last_erasures
from lms_desktop.school.messages.threads import ThreadPost, get_thread
from lms_desktop.school.people.people import active_signing_key
from lms_desktop.school.recovery.orphans import replacement_client_session
from lms_desktop.school.rules import COMMAND_SPECS, has_trait
from lms_desktop.school.schema import Trait, derive_record_id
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
        self._changes: dict[bytes, BackedUpChange] = {}
        for folder in (data, data / HANDOFF_DIR):
            try:
                self._read(folder / outbox_db.FILE_NAME)
            except sqlite3.Error:
                self.unreadable += 1

    def _read(self, path: Path) -> None:
        if not filesystem.exists(path):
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
                    self._changes[raw] = BackedUpChange(raw, queued_ms)

    def add_unreviewed(self, data: Path, db: sqlite3.Connection, has_blob: Callable[[bytes], bool]) -> None:
        """Add the archived changes that still await review according to the ledger's tables, `db`.

        An archive also names files that this machine never had. Those do not make a backup incomplete.
        """
        try:
            cluster = load_cluster_info(data)
            for change in read_unreviewed(data, cluster, db) if cluster is not None else ():
                self._changes.setdefault(change.envelope, change)
                self.blobs.update(filter(has_blob, referenced_blobs(Envelope.parse(change.envelope))))
        except NodeError, OSError, sqlite3.Error:
            self.unreadable += 1

    def __len__(self) -> int:
        return len(self._changes)

    def parts(self, archived_keys: Iterable[ArchivedKeys] = ()) -> Iterator[bytes]:
        """Yield the changes and then these keys in batches, each an encoded `BackedUpChanges`."""
        for batch in split_into_batches(self._changes):
            changes = tuple(self._changes[raw] for raw in batch)
            yield encode(BackedUpChanges(self._index, self._head, changes))
        for batch in split_into_batches(sorted(map(encode, archived_keys))):
            yield encode(BackedUpChanges(self._index, self._head, (), tuple(batch)))


def read_unreviewed(
    data: Path, cluster: ClusterInfo, db: sqlite3.Connection, on_damage: OnDamage = lambda _damage: None
) -> Iterator[BackedUpChange]:
    """Yield the archived changes that the tables `db` neither have nor have erased. See `read_orphans`."""
    orphans = read_orphans(data, cluster, on_damage)
    sessions = {(orphan.author, orphan.client_session) for orphan in orphans}
    for orphan in orphans:
        details = orphan.details
        assert details is not None
        envelope = Envelope.parse(details.envelope)
        is_own_submission = (
            envelope.kind == Submission.KIND and not decode(Submission, envelope.body).collected_from
        )
        if is_own_submission or has_trait(envelope.kind, Trait.BOOKKEEPING):
            continue
        has_lost_copy = (orphan.author, replacement_client_session(derive_record_id(*orphan.key))) in sessions
        is_erased = orphan_status.is_erased_since(
            db, orphan_status.people_concerned(details), details.timestamp
        )
        if not (has_lost_copy or is_erased or orphan_status.is_resolved(db, envelope)):
            yield BackedUpChange(envelope.raw, details.timestamp, details.first_new_person)
    for submission in read_submissions(data, cluster, on_damage):
        is_erased = orphan_status.is_erased_since(db, (submission.student,), submission.timestamp)
        if not (is_erased or orphan_status.is_submission_recorded(db, submission.key)):
            yield BackedUpChange(
                submission.details.envelope, submission.timestamp, submission.first_new_person
            )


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
    for raw in batch.archived_keys:
        _restore_keys(data, ledger, decode(ArchivedKeys, raw))
    unsent = [change for change in batch.changes if _is_unsent(ledger, change)]
    offered = [change for change in unsent if _may_offer(ledger, batch, _to_item(change))]
    for first_new_person in {change.first_new_person for change in offered}:
        items = [_to_item(change) for change in offered if change.first_new_person == first_new_person]
        suffix = "" if first_new_person is None else f".{first_new_person}"
        folder = data / (outbox_db.FROM_BACKUPS_FOLDER + suffix)
        folder.mkdir(mode=filesystem.SERVICE_FOLDER_MODE, exist_ok=True)
        with closing(outbox_db.connect(folder / outbox_db.FILE_NAME)) as db, db:
            db.execute("BEGIN IMMEDIATE")
            db.executemany(outbox_db.INSERT_ITEM, [item.to_row() for item in items])
        filesystem.fsync_directory(data)
    blobs = frozenset(blob for each in offered for blob in referenced_blobs(Envelope.parse(each.envelope)))
    return OfferedChanges(len(offered), len(unsent) - len(offered), blobs)


def _restore_keys(data: Path, ledger: LedgerView, keys: ArchivedKeys) -> None:
    """Store them as an archive, so that they are listed, backed up and deleted like the original."""
    person = keys.row.person
    if keys.row.signing is None or orphan_status.is_erased_since(ledger.db, (person,), keys.timestamp):
        return
    write_restored_keys(data / outbox_db.FROM_BACKUPS_FOLDER, keys)


def _is_unsent(ledger: LedgerView, change: BackedUpChange) -> bool:
    """A lost command's ID may have been used up since, in order to restore a later one."""
    item = _to_item(change)
    if change.first_new_person is None and ledger.outcome(*item.key) is not None:
        return False
    return not orphan_status.is_resolved(ledger.db, item.envelope)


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
    except KeyError, InvalidDataError:
        return False
    named = [envelope.author, getattr(command, "student", None), getattr(command, "person", None)]
    if isinstance(command, ThreadPost):
        named += [thread.student for thread in get_thread(ledger.db, command.question)]
    erasures = list_last_erasures(ledger.db, tuple(each for each in named if isinstance(each, int)))
    return not any(erasure.covers(item.queued_ms, batch.index) for erasure in erasures)


def _is_authorised(ledger: LedgerView, envelope: Envelope) -> bool:
    """A replaced key may have been stolen. It suffices for a submission, which its student can only open."""
    if envelope.kind == Submission.KIND:
        return ledger.is_signed_by_any_key(envelope)
    return active_signing_key(ledger.db, envelope.author) is not None and ledger.is_signed(envelope)

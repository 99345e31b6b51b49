"""Carries the outbox over into a new epoch after a disaster recovery.

The new epoch reuses the indexes of lost log entries, and lacks the people, machines, tokens and invitations
that they created. After a majority rollback, two histories of one epoch can even have given the same ID to
different people. So an old command that mentions any of these could act on the wrong record. User-created
records are identified by hash (`derive_record_id`) and are never reused. The author is never mistaken,
because the signature must match.
"""

import contextlib
import sqlite3
import time
from collections.abc import Callable, Iterable
from pathlib import Path

from lms_desktop.node.ledger.client_sessions import CommandKey
from lms_desktop.node.outbox import outbox_db
from lms_desktop.node.outbox.outbox_db import SELECT_ITEMS, Item
from lms_desktop.node.storage.database import is_corruption
from lms_desktop.protocol.local import ItemState
from lms_desktop.school import registry  # noqa: F401  # registers every kind of command
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.rules import has_trait
from lms_desktop.school.schema import Trait
from lms_desktop.school.submissions.submissions import Submission
from lms_desktop.system import filesystem


def migrate_outbox(
    folder: Path, archive: Path, has_outcome: Callable[[CommandKey], bool], *, keeps_pending: bool = False
) -> None:
    """Prepare a closed outbox for a new epoch whose ledger may lack previously accepted commands.

    Epoch-independent items are queued again; the ledger deduplicates those that it still has. Of the others,
    pending items are rejected so that their authors are told, and accepted ones are deleted. A rejected
    submission is queued again too, because the ledger may have lost its notice and its files. Receipts move
    to the earlier-epoch table. A corrupt outbox is left for `Outbox.open`.

    Args:
        archive: The folder that receives an unmodified copy.
        has_outcome: Whether the new epoch's ledger, as far as it is available, has a command.
        keeps_pending: The new epoch has all of this machine's log, so the IDs in pending items keep their
            meaning. It is ignored if an accepted item is missing, which shows that the log was once longer.

    Raises:
        OSError, sqlite3.Error: The disk cannot be written.
    """
    path = folder / outbox_db.FILE_NAME
    if not filesystem.exists(path):
        return
    try:
        db = outbox_db.connect(path)
    except sqlite3.DatabaseError as error:
        if not is_corruption(error):
            raise
        return
    with contextlib.closing(db):
        if not filesystem.exists(archive / outbox_db.FILE_NAME):
            _copy_atomically(db, archive / outbox_db.FILE_NAME)
        db.execute("BEGIN IMMEDIATE")
        items = list(map(Item.from_row, db.execute(SELECT_ITEMS)))
        is_continued = keeps_pending and all(has_outcome(item.key) for item in items if item.code == 0)
        stale = set() if is_continued else find_stale_items(items, has_outcome)
        for item in items:
            if item.code == 0 and item.key in stale:
                db.execute(
                    "DELETE FROM outbox_items WHERE (author, client_session, seq) = (?, ?, ?)", item.key
                )
            elif item.key in stale:
                rejection = (ItemState.REJECTED, Outcome.STALE_EPOCH, time.time_ns() // 1_000_000)
                db.execute(
                    "UPDATE outbox_items SET state = ?, code = ?, finished_ms = ?"
                    " WHERE (author, client_session, seq) = (?, ?, ?)",
                    (*rejection, *item.key),
                )
        requeue = (
            "UPDATE outbox_items SET state = ?, code = NULL, position = NULL, timestamp = NULL,"
            " finished_ms = NULL WHERE"
        )
        db.execute(f"{requeue} code = 0", (ItemState.SAVED,))
        db.executemany(
            f"{requeue} (author, client_session, seq) = (?, ?, ?)",
            [(ItemState.SAVED, *item.key) for item in items if _is_rejected_submission(item)],
        )
        db.execute("INSERT OR REPLACE INTO outbox_earlier_receipts SELECT * FROM outbox_receipts")
        db.execute("DELETE FROM outbox_receipts")
        db.execute("COMMIT")


def _copy_atomically(db: sqlite3.Connection, path: Path) -> None:
    """An interrupted `VACUUM INTO` leaves an incomplete file, which must not pass for the copy."""
    partial = path.with_suffix(".partial")
    for leftover in path.parent.glob(f"{partial.name}*"):
        filesystem.remove(leftover)
    db.execute("VACUUM INTO ?", (str(partial),))
    with partial.open("r+b") as file:
        filesystem.fsync(file)
    filesystem.replace(partial, path)
    filesystem.fsync_directory(path.parent)


def _is_rejected_submission(item: Item) -> bool:
    return item.envelope.kind == Submission.KIND and item.code not in (None, 0, Outcome.STALE_EPOCH)


def find_stale_items(items: Iterable[Item], has_outcome: Callable[[CommandKey], bool]) -> set[CommandKey]:
    """Return the IDs of pending or accepted items that cannot be carried into the new epoch.

    These are epoch-dependent commands and their successors, since a session cannot have gaps. `has_outcome`
    says whether the new epoch's ledger already has a command.
    """
    stale: set[CommandKey] = set()
    carried_over: set[CommandKey] = set()
    for item in sorted(items, key=lambda item: item.key):
        if item.code or has_outcome(item.key):
            continue
        author, client_session, seq = item.key
        previous = (author, client_session, seq - 1)
        follows = seq == 0 or previous in carried_over or has_outcome(previous)
        if has_trait(item.envelope.kind, Trait.RESENT) and follows:
            carried_over.add(item.key)
        else:
            stale.add(item.key)
    return stale

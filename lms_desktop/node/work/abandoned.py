"""Reads people's commands from the ledger and outbox that a computer set aside at a restart of its school.

Everything here blocks on the disk and opens its own read-only connections: call it in a worker thread.
"""

import logging
import sqlite3
from bisect import bisect_left
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Final

from lms_desktop.node.errors import NodeError
from lms_desktop.node.links import school_file
from lms_desktop.node.links.school_file import SchoolFile
from lms_desktop.node.storage import database, segment_files, segment_format
from lms_desktop.node.storage.segments import Segments, StoredLog
from lms_desktop.node.work import outbox_file
from lms_desktop.protocol.peers import Orphan, OrphanDetails
from lms_desktop.school import limits
from lms_desktop.school.ledger import Filter, audit
from lms_desktop.school.orphans import OF_STUDENTS
from lms_desktop.school.people import PersonAdd, Role
from lms_desktop.school.questions import QuestionPost, question
from lms_desktop.school.rulebook import KINDS, number
from lms_desktop.school.schema import reference
from lms_desktop.trust.envelope import Envelope, split_payload
from lms_desktop.trust.errors import TrustError
from lms_desktop.trust.wire import decode, encode

MAX_ORPHANS: Final = 20_000
"""From one folder or one peer."""
_ENTRIES: Final = f"""
SELECT v.idx FROM ledger_verdicts v JOIN ledger_lanes l ON l.number = v.lane
JOIN school_people p ON p.person = l.author LEFT JOIN school_audit a ON a.position = v.idx
WHERE v.idx > :fork AND v.code = 0 AND p.person < :first_new_person
    AND (p.role <> :student OR a.kind IN {tuple(command.KIND for command in OF_STUDENTS)})
    AND v.idx NOT IN (SELECT position FROM school_erased)
ORDER BY v.idx LIMIT :limit
"""
_log = logging.getLogger(__name__)


def read_orphans(data: Path, school: SchoolFile) -> list[Orphan]:
    """Return the commands of earlier epochs that the current log may lack, oldest first.

    Args:
        data: The node's data folder. Its ledger must have reached the current epoch.
        school: Folders of another school, or of this epoch, are skipped. Unreadable ones are logged.
    """
    orphans: list[Orphan] = []
    for folder in sorted(data.glob("before-*")):
        try:
            former = school_file.load(folder)
            if former is None or (former.cluster_id == school.cluster_id and former.epoch < school.epoch):
                orphans.extend(_read_folder(data, folder))
        except (NodeError, TrustError, OSError, sqlite3.Error):
            _log.exception("orphaned commands in %s cannot be read", folder.name)
    return orphans


def _read_folder(data: Path, folder: Path) -> Iterator[Orphan]:
    # The computer that the school was restarted from keeps its ledger, and sets only its outbox aside.
    source = folder if (folder / database.FILE).exists() else data
    with _connect(source / database.FILE) as db, _connect(data / database.FILE) as current_db:
        log, current = _log_of(db, source), _log_of(current_db, data)
        last = min(number(tables, "SELECT applied FROM ledger_state") for tables in (db, current_db))
        fork = bisect_left(range(1, last + 1), True, key=lambda i: log.head_at(i) != current.head_at(i))
        if not fork:
            return
        first_new_person = number(
            db,
            "SELECT coalesce(min(person), ?) FROM school_audit WHERE position > ? AND kind = ? AND code = 0",
            (limits.NUMBER, fork, PersonAdd.KIND),
        )
        values = {
            "fork": fork,
            "student": int(Role.STUDENT),
            "first_new_person": first_new_person,
            "limit": MAX_ORPHANS,
        }
        for (index,) in db.execute(_ENTRIES, values).fetchall():
            entry = log.entry(index)
            if entry is not None:
                envelope = Envelope.parse(split_payload(entry.payload)[0])
                yield _orphan(db, envelope, entry.stamp, first_new_person, index=index)
        if (folder / outbox_file.NAME).exists():
            with _connect(folder / outbox_file.NAME) as outbox:
                for item in map(outbox_file.Item.read, outbox.execute(outbox_file.LOAD)):
                    if item.open and item.envelope.author < first_new_person and item.envelope.kind in KINDS:
                        yield _orphan(db, item.envelope, item.queued_ms, first_new_person, label=item.label)


def _orphan(
    db: sqlite3.Connection,
    envelope: Envelope,
    timestamp: int,
    first_new_person: int,
    *,
    index: int = 0,
    label: str = "",
) -> Orphan:
    key = envelope.author, envelope.lane, envelope.seq
    command = decode(KINDS[envelope.kind].command, envelope.body)
    assignment = getattr(command, "assignment", None) or 0
    course = getattr(command, "course", None) or number(
        db, "SELECT coalesce(max(course), 0) FROM school_assignments WHERE assignment = ?", (assignment,)
    )
    if isinstance(command, QuestionPost):
        for thread in question(db, command.question):
            course, assignment = thread.course, thread.assignment
    submissions = number(
        db,
        "SELECT count(*) FROM school_submissions WHERE assignment = ?",
        (assignment or reference(*key),),
    )
    audited = next((encode(row) for row in audit(db, Filter(), index + 1, 1) if row.position == index), None)
    return Orphan(
        *key,
        OrphanDetails(
            envelope.raw, timestamp, audited, label, course, assignment, submissions, first_new_person
        ),
    )


def _connect(path: Path) -> closing[sqlite3.Connection]:
    return closing(sqlite3.connect(f"{path.resolve().as_uri()}?mode=ro", uri=True))


def _log_of(db: sqlite3.Connection, folder: Path) -> StoredLog:
    files = segment_files.FolderFiles(folder / segment_files.FOLDER)
    return StoredLog(db, Segments(db, files, segment_format.SIZE))

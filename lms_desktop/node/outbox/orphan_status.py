"""Decides from the ledger's tables whether a lost command still awaits its author's review."""

import sqlite3

from lms_desktop.node.ledger.client_sessions import CommandKey, recorded_outcome
from lms_desktop.protocol.peers import OrphanDetails
from lms_desktop.school.audit.audit import AuditRow, last_erasure_time
from lms_desktop.school.machines.lifecycle import Void
from lms_desktop.school.recovery.orphans import replacement_client_session
from lms_desktop.school.rules import COMMAND_SPECS, has_trait, select_int
from lms_desktop.school.schema import Trait, derive_record_id
from lms_desktop.trust.envelope import Envelope, envelope_hash
from lms_desktop.wire import decode


def is_resolved(db: sqlite3.Connection, envelope: Envelope) -> bool:
    """Return whether a lost command has arrived after all, or was restored or discarded."""
    key = envelope.author, envelope.client_session, envelope.seq
    record_id = derive_record_id(*key)
    outcome = recorded_outcome(db, key)
    if outcome is not None and not outcome.code:
        is_restored = has_trait(envelope.kind, Trait.KEEPS_ID) and _has_kind(db, outcome.index, envelope.kind)
        if is_restored or outcome.envelope_hash == envelope_hash(envelope.raw):
            return True
    return find_replacement(db, envelope.author, record_id) is not None


def is_submission_recorded(db: sqlite3.Connection, key: CommandKey) -> bool:
    """Return whether the ledger has accepted or rejected a lost submission."""
    sql = "SELECT count(*) FROM school_rejections WHERE rejection = ?"
    return recorded_outcome(db, key) is not None or bool(select_int(db, sql, (derive_record_id(*key),)))


def find_replacement(db: sqlite3.Connection, author: int, record_id: int) -> int | None:
    """Return the record ID of a lost command's replacement, 0 if it was discarded, or None if neither."""
    client_session = replacement_client_session(record_id)
    sql = """
        SELECT seq, idx, code FROM ledger_client_sessions l
        JOIN ledger_outcomes v ON v.client_session = l.number
        WHERE l.author = ? AND l.client_session = ? AND seq NOT NULL ORDER BY seq DESC LIMIT 1"""
    for seq, index, code in db.execute(sql, (author, client_session)).fetchall():
        if not code:
            return 0 if _has_kind(db, index, Void.KIND) else derive_record_id(author, client_session, seq)
    return None


def _has_kind(db: sqlite3.Connection, index: int, kind: int) -> bool:
    sql = "SELECT count(*) FROM school_audit WHERE position = ? AND kind = ?"
    return bool(select_int(db, sql, (index, kind)))


def people_concerned(details: OrphanDetails) -> tuple[int, int]:
    """Return a lost command's author, and the person whom it is about or else the author again."""
    envelope = Envelope.parse(details.envelope)
    if details.audit:
        subject = decode(AuditRow, details.audit).about
    else:
        subject = getattr(decode(COMMAND_SPECS[envelope.kind].command, envelope.body), "student", None)
    return envelope.author, subject if isinstance(subject, int) else envelope.author


def is_erased_since(db: sqlite3.Connection, people: tuple[int, ...], timestamp: int) -> bool:
    """Return whether the data of one of these people was erased at or after a Unix time in ms."""
    return any(last_erasure_time(db, person) >= max(timestamp, 1) for person in people)

"""Keeps the public records of a draft, such as its rubric, unreadable until the draft is published.

Such a record's item key is encrypted under a secret of the draft (`trust.embargo`). The command that
publishes the draft reveals the secret, and every node then decrypts the key. So publication needs no further
write, and works just as well when a storage node publishes a scheduled draft.
"""

from lms_desktop.school.encrypted_items import EMBARGOED, EVERYONE, WrappedKey, add_recipient
from lms_desktop.school.rules import register_tables
from lms_desktop.school.schema import ERASED_CIPHERTEXT, Database
from lms_desktop.trust.embargo import embargo_id, unwrap_embargoed_key
from lms_desktop.trust.errors import DecryptionError
from lms_desktop.trust.primitives import KEY_BYTES

register_tables("""
CREATE TABLE IF NOT EXISTS school_lifted_embargoes (
    embargo INTEGER PRIMARY KEY,
    secret BLOB NOT NULL
);
""")


def store_embargoed_key(db: Database, item: int, embargo: int, wrapped_key: bytes) -> None:
    """Store an item's embargoed key. It is disclosed at once if the draft has been published meanwhile."""
    add_recipient(db, item, EMBARGOED, WrappedKey(embargo, wrapped_key))
    row = db.execute("SELECT secret FROM school_lifted_embargoes WHERE embargo = ?", (embargo,)).fetchone()
    if row is not None:
        lift_embargo(db, row[0])


def lift_embargo(db: Database, secret: bytes) -> None:
    """Make public the item keys that are encrypted under a draft's secret, now that the draft is published.

    The secret is stored, so that embargoed keys which arrive later are disclosed too.
    """
    embargo = embargo_id(secret)
    db.execute("INSERT OR IGNORE INTO school_lifted_embargoes VALUES (?, ?)", (embargo, secret))
    sql = """
        SELECT i.item, i.commitment, r.wrapped_key
        FROM school_item_recipients r CROSS JOIN school_items i ON i.item = r.item
        WHERE r.recipient = ? AND r.key = ?"""
    for item, commitment, wrapped_key in db.execute(sql, (EMBARGOED, embargo)).fetchall():
        key = _disclose(wrapped_key, secret, commitment)
        add_recipient(db, item, EVERYONE, WrappedKey(1, key))
    db.execute("DELETE FROM school_item_recipients WHERE recipient = ? AND key = ?", (EMBARGOED, embargo))


def _disclose(wrapped_key: bytes, secret: bytes, commitment: bytes) -> bytes:
    if wrapped_key == ERASED_CIPHERTEXT:
        return wrapped_key
    try:
        return unwrap_embargoed_key(wrapped_key, secret, commitment)
    except DecryptionError:
        # The outcome of a publication must not depend on content that a purge can erase. With a wrong key,
        # readers report the record as unreadable. With none, they would take it for absent.
        return bytes(KEY_BYTES)

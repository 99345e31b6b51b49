"""Keeps the public records of a draft, such as its rubric, unreadable until the draft is published.

Such a record's item key is masked with a secret of the draft. The command that publishes the draft reveals
the secret, and every node then unmasks the key. So publication needs no further write, and works just as well
when a storage node publishes a scheduled draft.
"""

from lms_desktop.school.encrypted_items import EMBARGOED, EVERYONE, WrappedKey, add_recipient
from lms_desktop.school.rules import register_tables
from lms_desktop.school.schema import ERASED_CIPHERTEXT, Database
from lms_desktop.trust.primitives import domain_tag, keyed_hash, tagged_hash

_SECRET_TAG = domain_tag("embargo-secret")
_ID_TAG = domain_tag("embargo-id")
_MASK_TAG = domain_tag("embargo-mask")

register_tables("""
CREATE TABLE IF NOT EXISTS school_lifted_embargoes (
    embargo INTEGER PRIMARY KEY,
    secret BLOB NOT NULL
);
""")


def embargo_secret(nonce: bytes) -> bytes:
    """Derive the 32-byte secret that hides a draft's public records until publication.

    The draft's nonce cannot be the secret itself, because a purge erases the nonce from the log.
    """
    return tagged_hash(_SECRET_TAG, nonce)


def embargo_id(secret: bytes) -> int:
    """Return a positive number that names a secret without revealing it."""
    return (int.from_bytes(tagged_hash(_ID_TAG, secret)[:8]) >> 2) + 1


def mask_key(key: bytes, secret: bytes, commitment: bytes) -> bytes:
    """XOR an item's encryption key with a mask derived from `secret`.

    A second call restores the key. The mask also depends on the item's key `commitment`, so no two items
    share a mask.
    """
    mask = keyed_hash(secret, _MASK_TAG, commitment)
    return bytes(key_byte ^ mask_byte for key_byte, mask_byte in zip(key, mask, strict=True))


def store_embargoed_key(db: Database, item: int, embargo: int, masked_key: bytes) -> None:
    """Store an item's masked key. It is disclosed at once if the draft has been published meanwhile."""
    add_recipient(db, item, EMBARGOED, WrappedKey(embargo, masked_key))
    row = db.execute("SELECT secret FROM school_lifted_embargoes WHERE embargo = ?", (embargo,)).fetchone()
    if row is not None:
        lift_embargo(db, row[0])


def lift_embargo(db: Database, secret: bytes) -> None:
    """Make public the item keys that are masked with a draft's secret, now that the draft is published.

    The secret is stored, so that masked keys which arrive later are disclosed too.
    """
    embargo = embargo_id(secret)
    db.execute("INSERT OR IGNORE INTO school_lifted_embargoes VALUES (?, ?)", (embargo, secret))
    sql = """
        SELECT i.item, i.commitment, r.wrapped_key
        FROM school_item_recipients r CROSS JOIN school_items i ON i.item = r.item
        WHERE r.recipient = ? AND r.key = ?"""
    for item, commitment, masked_key in db.execute(sql, (EMBARGOED, embargo)).fetchall():
        is_erased = masked_key == ERASED_CIPHERTEXT
        key = masked_key if is_erased else mask_key(masked_key, secret, commitment)
        add_recipient(db, item, EVERYONE, WrappedKey(1, key))
    db.execute("DELETE FROM school_item_recipients WHERE recipient = ? AND key = ?", (EMBARGOED, embargo))

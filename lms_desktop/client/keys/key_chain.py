"""Open the generations of a course or group key, each of which unwraps its predecessor.

Nodes cannot check ciphertext, so someone who lacks a key can publish a generation that *breaks* this chain.
Apps refuse a course's broken chain, because rotating or rewrapping would give that person the earlier work.
They accept it again once the recovery kit has repaired it (`CourseRepairKeys`).
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from itertools import zip_longest

from lms_desktop.school.courses.courses import KeyGenerationRow
from lms_desktop.trust.item_encryption import CourseKey
from lms_desktop.trust.primitives import EncryptionKey
from lms_desktop.wire import InvalidDataError


@dataclass(slots=True)
class KeyChain:
    """What one reader can open of a course or group key.

    Attributes:
        keys: The key pairs by generation.
        heads: Those that no later generation unwraps, newest first. All the others follow from them.
        error: Why the chain is broken, or None if it is whole or repaired.
    """

    keys: dict[int, EncryptionKey] = field(default_factory=dict)
    heads: list[EncryptionKey] = field(default_factory=list)
    error: InvalidDataError | None = None


def open_key_chain(
    cluster_id: bytes,
    owner: int,
    generations: Sequence[KeyGenerationRow],
    wrapped: Mapping[int, tuple[bytes, EncryptionKey]],
) -> KeyChain:
    """Open every generation that the reader can reach, continuing past a break.

    Args:
        owner: The ID of the course or group.
        generations: All of its generations, newest first.
        wrapped: By generation, a wrapped key and the reader's key that should unwrap it.
    """
    chain = KeyChain()
    # Looked up by public key, because the keys that a repair recovers come without their generation numbers.
    by_public: dict[bytes, EncryptionKey] = {}
    for row, previous in zip_longest(generations, generations[1:]):
        published = CourseKey(cluster_id, owner, row.generation, row.public)
        key = by_public.get(row.public)
        try:
            # The chain is tried first, so that only a key which no later one unwraps becomes a head.
            if key is None and row.generation in wrapped:
                key = published.unwrap(*wrapped[row.generation])
                chain.heads.append(key)
            if key is None:
                continue
            chain.keys[row.generation] = key
            if row.recovered:
                by_public |= {each.public: each for each in published.unwrap_recovered(row.recovered, key)}
            if previous is not None and row.predecessor is not None:
                by_public[previous.public] = published.unwrap_predecessor(
                    row.predecessor, key, previous.public
                )
        except InvalidDataError as error:
            # A repair cannot remove a forged generation from the ledger, so that one still fails to open.
            if not row.is_repaired:
                chain.error = error
    return chain

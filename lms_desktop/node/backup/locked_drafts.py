"""Recognises the drafts that a student signed with keys which a repair has discarded.

The ledger cannot verify such a draft, and only her archived, wrapped keys can unlock it. Those keys
outlast their archive while one exists, and a backup has them too. Everything here blocks on the disk.

See docs/design/backup.md#work-that-a-repair-leaves-out.
"""

import sqlite3
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import cache, partial
from pathlib import Path

from lms_desktop.node.latest_values.retention import is_erased, is_verified
from lms_desktop.node.latest_values.store import ValueInfo, read_snapshot
from lms_desktop.node.outbox.orphan_reader import ArchivedKeys, OnDamage, read_keys
from lms_desktop.node.transport.cluster_file import ClusterInfo
from lms_desktop.school.courses.assignments import get_assignment
from lms_desktop.trust.latest_value import LatestValue
from lms_desktop.wire import WireError


def is_draft(value: LatestValue) -> bool:
    """Return whether a value is a typed answer or a workspace, which are all that the app can unlock."""
    return value.is_work and not value.attempt and not value.is_quarantined


def find_signer(
    value: LatestValue, cluster_id: bytes, archived: Iterable[ArchivedKeys]
) -> ArchivedKeys | None:
    """Return the archived keys that signed a value, if any did."""
    for keys in archived:
        if keys.row.signing and value.verify(cluster_id, keys.row.signing):
            return keys
    return None


def read_locked_draft_keys(
    data: Path, cluster: ClusterInfo, ledger: sqlite3.Connection, on_damage: OnDamage
) -> Iterator[ArchivedKeys]:
    """Yield the keys of each draft in a data folder that its author can still unlock or discard.

    Raises:
        sqlite3.Error: The autosaves cannot be read.
    """
    keys_of = cache(partial(read_keys, data, cluster, on_damage=on_damage))
    for raw, times in read_snapshot(data, cluster.cluster_id):
        with suppress(WireError):  # Nobody can open it.
            value = LatestValue.parse(raw)
            if not is_draft(value) or is_verified(ledger, cluster.cluster_id, value):
                continue
            # If its assignment is still to be restored, that lost change keeps the archives.
            if is_erased(ledger, ValueInfo.of(value, times)) or not get_assignment(ledger, value.subject):
                continue
            if signer := find_signer(value, cluster.cluster_id, keys_of(value.author)):
                yield signer

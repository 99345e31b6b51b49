"""Converts a storage node's latest snapshot after an update has migrated its tables.

Voters are updated at different log indexes, so they could not agree on a snapshot of their current tables.
Each therefore runs the same scripts on the snapshot that they already share.

See docs/design/updates.md#migrating-the-databases.
"""

import logging
import sqlite3
import threading
from pathlib import Path

from msgspec.structs import replace

from lms_desktop.node.errors import DataVersionError
from lms_desktop.node.snapshots import files, rows
from lms_desktop.node.storage import database, migrations
from lms_desktop.trust.hashes import hash_snapshot_chunk
from lms_desktop.wire import WireError

_log = logging.getLogger(__name__)


def migrate_snapshot(data_dir: Path, scratch: sqlite3.Connection) -> None:
    """Rewrite the latest snapshot, if any. A failure is only logged, because guests can replay the log.

    Args:
        scratch: An `empty_copy` of the ledger from before its migration.
    """
    paths = (data_dir / files.SNAPSHOTS_DIR).glob("*.snapshot")
    by_index = {int(path.stem): path for path in paths if path.stem.isdecimal()}
    if not by_index:
        return
    try:
        _rewrite(by_index[max(by_index)], scratch)
    except (DataVersionError, OSError, WireError, sqlite3.Error) as error:
        _log.warning("could not migrate the snapshot: %s", error)


def _rewrite(path: Path, scratch: sqlite3.Connection) -> None:
    manifest = files.read_manifest(path)
    if manifest.schema != rows.hash_schema(scratch):
        raise WireError("It is from another release.")
    scratch.execute("BEGIN")
    for number, (_size, digest) in enumerate(manifest.chunks):
        chunk = files.read_chunk(path.parent, manifest, number)
        if hash_snapshot_chunk(chunk) != digest:  # The new manifest would vouch for the damage.
            raise WireError(f"Chunk {number} is corrupt.")
        rows.load_chunk(scratch, chunk)
    scratch.commit()
    migrations.migrate(scratch, path, database.MIGRATIONS)
    manifest = replace(manifest, schema=rows.hash_schema(scratch))
    files.write_snapshot(path, manifest, rows.dump_chunks(scratch), threading.Event())

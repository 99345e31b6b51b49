"""Clean-up at start-up after an interrupted restore."""

from pathlib import Path

import pytest

from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.recovery.restore import MARKER_FILE, discard_interrupted_restore
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.node.transport import cluster_file
from lms_desktop.node.transport.cluster_file import ClusterInfo
from lms_desktop.protocol.consensus import HardState
from tests.node.log_builder import LogBuilder


@pytest.mark.parametrize(
    ("marked", "finished", "remaining"), [(True, False, 0), (True, True, 1), (False, False, 1)]
)
def test_only_an_interrupted_restore_is_discarded(
    tmp_path: Path, marked: bool, finished: bool, remaining: int
) -> None:
    school = LogBuilder()
    storage = LogStorage.open(tmp_path)
    ledger = Ledger(storage.db, storage)
    storage.write(HardState(term=1, commit=1), None, school.entries)
    ledger.apply(school.entries)
    storage.commit()
    ledger.close()
    if marked:
        (tmp_path / MARKER_FILE).touch()
    if finished:
        cluster_file.save_cluster_info(tmp_path, ClusterInfo(school.cluster_id, 2, 3, {}))
    discard_interrupted_restore(tmp_path, storage)
    reopened = Ledger(storage.db, storage)
    assert (storage.last_index, reopened.applied) == (remaining, remaining)
    assert (reopened.genesis is not None) == bool(remaining)
    assert not (tmp_path / MARKER_FILE).exists()
    reopened.close()
    storage.close()

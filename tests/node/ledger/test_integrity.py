"""The start-up check of the stored log."""

from pathlib import Path

from lms_desktop.node.ledger.integrity import verify_log_tail
from lms_desktop.node.ledger.ledger import Ledger
from lms_desktop.node.storage.compaction import compact
from lms_desktop.node.storage.log_storage import LogStorage
from lms_desktop.protocol.consensus import HardState
from lms_desktop.school.people.people import WrappedKeysSet
from tests.node.log_builder import LogBuilder
from tests.node.storage.helpers import SIZE, run_steps


def test_startup_check_ignores_corrupt_segments(tmp_path: Path) -> None:
    """Even when the newest entries are in a segment, as after a catch-up or during a replay."""
    school = LogBuilder()
    while len(school.entries) <= 2 * SIZE:
        school.execute(school.admin, WrappedKeysSet(b"wrapped"))
    storage = LogStorage.open(tmp_path, SIZE)
    storage.write(HardState(term=1, commit=2 * SIZE), None, school.entries)
    ledger = Ledger(storage.db, storage)
    for _ in range(2):
        run_steps(compact(storage, ledger.configuration_of))
    storage.write(None, 2 * SIZE + 1, ())
    for path in (tmp_path / "segments").iterdir():
        path.write_bytes(path.read_bytes()[:60])
    for applied in (7, 2 * SIZE):
        ledger.apply(school.entries[:applied])
        assert verify_log_tail(storage, ledger, storage.last_index) is None
        assert ledger.halt_reason is None
    ledger.close()
    storage.close()

"""Dismissing the alarm about missing files."""

from pathlib import Path

from lms_desktop.node.blobs.dismissed import DismissedFiles
from tests.support.async_tests import async_test


@async_test
async def test_dismissal_survives_a_restart_and_hides_no_further_loss(tmp_path: Path) -> None:
    await DismissedFiles(tmp_path).dismiss({b"essay"})
    restarted = DismissedFiles(tmp_path)
    assert restarted.others({b"essay"}) == set()
    assert restarted.others({b"essay", b"poem"}) == {b"poem"}

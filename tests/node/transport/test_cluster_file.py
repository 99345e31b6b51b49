"""Saving, loading and repairing the cluster file, which is stored outside the ledger."""

from pathlib import Path

import pytest

from lms_desktop.node.errors import ClusterFileError
from lms_desktop.node.transport.cluster_file import (
    CLUSTER_FILE,
    CLUSTER_FILE_COPY,
    ClusterInfo,
    load_cluster_info,
    save_cluster_info,
)
from lms_desktop.protocol.peers import Peer
from lms_desktop.trust.primitives import CurveKeys

SCHOOL = ClusterInfo(
    bytes(range(32)),
    1,
    4,
    {2: Peer(CurveKeys.generate().public, "10.0.0.2", 47400, 47401), 9: Peer(b"k" * 32, "pc-9.lab", 1, 2)},
)


def test_cluster_file_round_trips(tmp_path: Path) -> None:
    assert load_cluster_info(tmp_path) is None
    save_cluster_info(tmp_path, SCHOOL)
    assert load_cluster_info(tmp_path) == SCHOOL


DAMAGE = pytest.mark.parametrize("damage", [b"", b"[]", b"{}", b'{"version": 9}', b"\xff\xfe"])


@DAMAGE
def test_corrupt_file_is_quarantined_and_restored_from_copy(tmp_path: Path, damage: bytes) -> None:
    save_cluster_info(tmp_path, SCHOOL)
    (tmp_path / CLUSTER_FILE).write_bytes(damage)
    for _ in range(2):
        assert load_cluster_info(tmp_path) == SCHOOL
    (quarantined,) = tmp_path.glob(f"{CLUSTER_FILE}.damaged-*")
    assert quarantined.read_bytes() == damage


def test_copy_is_ignored_when_file_is_missing(tmp_path: Path) -> None:
    """This machine may have left that school."""
    save_cluster_info(tmp_path, SCHOOL)
    (tmp_path / CLUSTER_FILE).unlink()
    assert load_cluster_info(tmp_path) is None


@pytest.mark.parametrize("has_copy", [False, True])
@DAMAGE
def test_corrupt_file_without_valid_copy_is_reported_and_untouched(
    tmp_path: Path, damage: bytes, has_copy: bool
) -> None:
    (tmp_path / CLUSTER_FILE).write_bytes(damage)
    if has_copy:
        (tmp_path / CLUSTER_FILE_COPY).write_bytes(damage)
    with pytest.raises(ClusterFileError) as failure:
        load_cluster_info(tmp_path)
    assert str(tmp_path / CLUSTER_FILE) in str(failure.value)
    assert failure.value.hint
    assert (tmp_path / CLUSTER_FILE).read_bytes() == damage

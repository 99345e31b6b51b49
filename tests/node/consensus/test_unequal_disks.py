"""Real hosts elect a leader although one voter's fsync outlasts the other's election timeout."""

import time
from pathlib import Path
from typing import IO

import pytest

from lms_desktop.system import filesystem
from tests.node.raft_hosts import host_cluster, wait_for_leader
from tests.support.async_tests import async_test
from tests.support.polling import eventually

FSYNC_S = 1.2


@pytest.mark.slow
@async_test
async def test_hosts_fail_over_with_one_slow_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with host_cluster(tmp_path, 3) as nodes:
        leader = await wait_for_leader(nodes)
        await leader.propose(b"before")
        fast, slow = (node for node in nodes if node is not leader)  # The lower number campaigns first.
        commit_index = leader.host.raft.commit_index
        await eventually(lambda: all(node.host.raft.commit_index >= commit_index for node in nodes))
        fsync_data = filesystem.fsync_data

        def sync_slowly(file: IO[bytes]) -> None:
            if Path(file.name).parent == slow.folder:
                time.sleep(FSYNC_S)
            fsync_data(file)

        monkeypatch.setattr(filesystem, "fsync_data", sync_slowly)
        leader.host.close()

        await eventually(lambda: fast.host.raft.commit_index > commit_index, timeout_s=30)

"""Accepted work waits quietly for a storage node that is switched off."""

from pathlib import Path
from unittest.mock import patch

import pytest

from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.protocol.local import ItemState
from tests.node.in_process import VOTERS, in_process_cluster
from tests.node.outbox.helpers import make_submission
from tests.support.async_tests import async_test
from tests.support.polling import eventually

pytestmark = pytest.mark.timeout(300)


@async_test
async def test_no_new_receipt_is_requested_until_there_is_another_copy(tmp_path: Path) -> None:
    async with in_process_cluster(
        tmp_path, *VOTERS[:2], timeouts=Timeouts(extra_attestation_wait_s=0)
    ) as nodes:
        node = await nodes.leader()
        envelope, manifest = make_submission(nodes.school, node, nodes.school.alice, b"essay")
        item = await node.work._dispatcher.submit(envelope.raw, manifest, "essay")
        jobs, receipts = node.work._replicator._jobs, node.work._receipts
        await eventually(lambda: item in jobs and jobs[item]._receipt_attestations)
        with patch.object(receipts, "refresh", wraps=receipts.refresh) as refresh:
            for _ in range(5):
                jobs[item].wakeup.set()
                await eventually(lambda: not jobs[item].wakeup.is_set())
            refresh.assert_not_called()
        assert not item.as_record().finished
        nodes.start(VOTERS[2])
        await eventually(lambda: item.state is ItemState.DURABLE)

"""Accepted work waits quietly for a storage node that is switched off."""

from pathlib import Path
from unittest.mock import patch

from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.protocol.local import ItemState
from tests.node.classroom import VOTERS, classroom
from tests.node.stations import until
from tests.node.work.handing_in import hand_in, run


def test_no_new_receipt_is_requested_until_there_is_another_copy(tmp_path: Path) -> None:
    async def scenario() -> None:
        async with classroom(tmp_path, *VOTERS[:2], timeouts=Timeouts(extra_attestation_wait_s=0)) as nodes:
            node = await nodes.leader()
            envelope, manifest = hand_in(nodes.school, node, nodes.school.alice, b"essay")
            item = await node.work._delivery.submit(envelope.raw, manifest, "essay")
            jobs, receipts = node.work._keeping._jobs, node.work._receipts
            await until(lambda: item in jobs and jobs[item]._receipt_tickets)
            with patch.object(receipts, "refresh", wraps=receipts.refresh) as refresh:
                for _ in range(5):
                    jobs[item].news.set()
                    await until(lambda: not jobs[item].news.is_set())
                refresh.assert_not_called()
            assert not item.as_record().finished
            nodes.start(VOTERS[2])
            await until(lambda: item.state is ItemState.SAFE)

    run(scenario())

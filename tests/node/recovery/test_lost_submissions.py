"""The outbox resubmits accepted work that a new epoch lacks."""

import random
from pathlib import Path

from lms_desktop.node.outbox import epoch_migration
from lms_desktop.node.storage import log_storage
from lms_desktop.node.storage.segment_files import SEGMENTS_DIR
from lms_desktop.protocol.local import ItemState
from tests.node.in_process import VOTERS, in_process_cluster
from tests.node.outbox.helpers import make_submission
from tests.support.async_tests import async_test
from tests.support.polling import eventually


@async_test
async def test_lost_durable_submission_is_resubmitted(tmp_path: Path) -> None:
    async with in_process_cluster(tmp_path) as nodes:
        node = await nodes.follower()
        data = random.Random(1).randbytes(5_000)
        envelope, name = make_submission(nodes.school, node, nodes.school.alice, data)
        item = await node.work._dispatcher.submit(envelope.raw, name, "essay")
        await eventually(lambda: item.state is ItemState.DURABLE)
        proof = await node.work._receipts.receipt(item.key)
        assert proof is not None
        for number in VOTERS:
            await nodes.stop(number)
        for number in VOTERS:  # the surviving log predates the submission
            folder = tmp_path / str(number)
            for part in [*folder.glob(f"{log_storage.LEDGER_FILE}*"), *folder.glob(f"{SEGMENTS_DIR}/*")]:
                part.unlink()
        (tmp_path / "archive").mkdir()
        epoch_migration.migrate_outbox(node.folder, tmp_path / "archive", lambda key: False)
        nodes.start(node.number)
        restarted = nodes.running[node.number]
        (item,) = restarted.outbox.items.values()
        assert item.is_pending
        author = nodes.school.alice.number
        assert await restarted.outbox.earlier_receipts(author, 0) == [proof[0]], "the old receipt is retained"
        for number in set(VOTERS) - {node.number}:
            nodes.start(number)
        await eventually(lambda: item.state is ItemState.DURABLE)
        outcome = restarted.ledger.outcome(*item.key)
        assert outcome is not None
        assert outcome.code == 0
        new_receipt = await restarted.work._receipts.receipt(item.key)
        assert new_receipt is not None
        assert new_receipt != proof, "the resubmission has its own receipt"
        assert await restarted.outbox.earlier_receipts(author, 0) == [proof[0]], "it is still retained"

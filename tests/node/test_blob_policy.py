"""What a running node concludes about its blobs."""

import asyncio
from pathlib import Path

from lms_desktop.node.blob_policy import BlobPolicy
from lms_desktop.node.blobs.used_courses import UsedCourses
from lms_desktop.protocol.alarms import Alarm
from tests.node.endpoints import now_ms
from tests.node.in_process import in_process_cluster
from tests.support.polling import eventually


def test_eviction_waits_for_a_leader_and_for_the_end_of_a_recovery(tmp_path: Path) -> None:
    async def scenario() -> None:
        async with in_process_cluster(tmp_path, 2) as nodes:
            host = nodes.running[2].host
            policy = BlobPolicy(host, UsedCourses(tmp_path, now_ms), set, set)
            await eventually(lambda: host.ledger.applied == len(nodes.school.entries))
            assert not policy.is_settled()
            nodes.start(4)
            await eventually(policy.is_settled)
            for alarm in (Alarm.MAJORITY_ROLLBACK, Alarm.RESTORED_ELSEWHERE, Alarm.LOG_DIVERGED):
                host.alarms.set(alarm)
                assert not policy.is_settled()
                host.alarms.clear(alarm)

    asyncio.run(scenario())

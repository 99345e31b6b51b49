"""When values are sent again."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

from lms_desktop.node.latest_values.replicator import BACKOFF_TICKS, ValueReplicator
from lms_desktop.node.machine.runtime import SYSTEM_CLOCK
from lms_desktop.protocol.latest_values import PutStatus
from tests.support.async_tests import async_test


@async_test
async def test_values_from_before_a_key_reset_are_retried_rarely() -> None:
    host = Mock(machine=1, voters=(1, 2), clock=SYSTEM_CLOCK)
    host.ledger.machines.return_value = [
        SimpleNamespace(number=number, active=True, guest_token=None, storage_node=True) for number in (1, 2)
    ]
    host.transport.request = AsyncMock(return_value=(PutStatus.BAD_SIGNATURE,))

    replicator = ValueReplicator(host, lambda _replication, _status: None)
    replicator.add(Mock(raw=b"value"))
    for _tick in range(4 * BACKOFF_TICKS):
        replicator.tick()
        await asyncio.sleep(0)
    assert host.transport.request.await_count == BACKOFF_TICKS + 3

"""A real node whose fsyncs stall or fail."""

import asyncio
import errno
from pathlib import Path

import pytest

from lms_desktop.client.autosaves.latest_values import ValueWriter, put_value
from lms_desktop.client.errors import ClientError
from lms_desktop.protocol.startup import read_startup_status
from lms_desktop.school.people.people import list_people
from tests.e2e.lab import Classroom, new_assignment, temporary_classroom
from tests.node.launcher import node_command
from tests.support.async_tests import async_test
from tests.support.machines.slow_disk import LOG_FILES, STALLED_MS, SlowDisk, can_slow_disks
from tests.support.polling import eventually

pytestmark = [
    pytest.mark.skipif(not can_slow_disks(), reason="needs Linux and a C compiler"),
]


async def replace_disk(lab: Classroom) -> SlowDisk:
    (node,) = lab.school.nodes
    disk = SlowDisk(node.folder)
    node.kill()
    node.command = *disk.command_prefix, *node_command(tutor_worker=False)
    await node.restart()
    await new_assignment(lab)
    return disk


@async_test
async def test_node_answers_during_a_stall_and_stops_when_its_log_cannot_be_synced(tmp_path: Path) -> None:
    async with temporary_classroom(tmp_path) as lab:
        disk = await replace_disk(lab)
        (node,) = lab.school.nodes

        async def has_unsynced_work() -> bool:
            return (await node.status()).unsynced > 0

        with disk.fault(delay_ms=STALLED_MS, paths=LOG_FILES):
            write = asyncio.create_task(new_assignment(lab))
            await eventually(has_unsynced_work)
            assert await node.link.query(list_people)
            assert not write.done()
        await write

        with disk.fault(errno=errno.EIO, paths=LOG_FILES):
            write = asyncio.create_task(new_assignment(lab))
            await eventually(lambda: not node.is_alive)
        assert not write.done()
        write.cancel()
        status = read_startup_status(node.data)
        assert status is not None
        assert "disk could not save" in str(status.message)
        await node.restart()
        await new_assignment(lab)


@async_test
async def test_retried_autosave_is_not_reported_as_saved_while_fsync_fails(tmp_path: Path) -> None:
    async with temporary_classroom(tmp_path) as lab:
        disk = await replace_disk(lab)
        student = lab.students[0]
        writer = ValueWriter(session=student, topic="note", subject=1, ttl_s=600)
        await put_value(student, await writer.sign(b"first"))
        value = await writer.sign(b"second")
        with disk.fault(errno=errno.EIO, paths="*/values-*"):
            for _attempt in range(3):
                with pytest.raises(ClientError, match="disk could not save"):
                    await put_value(student, value)
        assert (await put_value(student, value)).durable

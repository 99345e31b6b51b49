"""A machine that was taken out of the school: it says so, keeps what is done there, and comes back."""

import asyncio
import shutil
from pathlib import Path

import pytest

from lms_desktop.client.errors import NodeRefused
from lms_desktop.client.grading import grading
from lms_desktop.client.machines import machines, setup
from lms_desktop.client.work import submit
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.node.recovery.aside import let_join_again
from tests.client import pdfs
from tests.e2e.lab import Classroom, classroom, eventually

pytestmark = pytest.mark.slow


def test_a_removed_machine_says_so_and_its_work_goes_in_once_it_joins_again(tmp_path: Path) -> None:
    async def run(room: Classroom) -> None:
        *_, seat = room.school.seats
        mia = room.students[0]

        async def is_told() -> bool:
            status = await seat.status()
            return status.removed and "took this machine out" in status.alarm

        async def is_named_as_refused() -> bool:
            page = await machines.machines_page(room.admin)
            (name,) = (row.name for row in page.machines if row.machine == first)
            return any(attempt.address.startswith(f"{name} (") for attempt in page.attempts)

        async def is_in_again(before: int | None) -> bool:
            if not seat.link.connected or (await seat.link.hello()).machine in (None, before):
                return False
            return (await seat.status()).quorum

        # Removed while it is on: what Mia hands in there waits, and nobody is to be switched on for it.
        first = (await seat.link.hello()).machine
        assert first is not None
        await machines.remove_machine(room.admin, machine=first)
        await eventually(is_told)
        await eventually(is_named_as_refused)
        assert (await seat.status()).awaits is None
        work = pdfs.sample(tmp_path)
        checked = await submit.check(mia, assignment=room.assignment, paths=[work])
        await submit.submit(mia, assignment=room.assignment, checked=checked)
        assert (await seat.status()).unsafe
        file = await machines.make_provisioning(room.admin, destination=tmp_path / "join.json")
        with pytest.raises(NodeRefused, match="may write this machine's data folder"):
            await setup.join_school(seat.link, provisioning=file)
        let_join_again(seat.data, file.read_bytes())
        await setup.join_school(seat.link, provisioning=file)
        await eventually(lambda: is_in_again(first))

        async def has_come() -> bool:
            (row,) = (await grading.grading_room(room.instructor, assignment=room.assignment)).rows
            return bool(row.versions)

        await eventually(has_come)

        # Removed while it is off, and given a provisioning file before it starts.
        second = (await seat.link.hello()).machine
        seat.stop()
        assert second is not None
        await machines.remove_machine(room.admin, machine=second)
        shutil.copy(file, seat.data / PROVISIONING_FILE)
        await seat.restart()
        await eventually(lambda: is_in_again(second))

    async def play() -> None:
        async with classroom(tmp_path, ("A", "B", "C")) as room:
            await run(room)

    asyncio.run(play())

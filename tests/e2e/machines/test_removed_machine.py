"""A removed machine reports its removal, keeps its outbox and can rejoin."""

import shutil
from pathlib import Path

import pytest

from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.machines import machines, setup
from lms_desktop.client.submissions import submit
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.node.recovery.archive import permit_rejoin
from tests.client import pdfs
from tests.e2e.lab import temporary_classroom
from tests.support.async_tests import async_test
from tests.support.polling import eventually

pytestmark = pytest.mark.slow


@async_test
async def test_removed_machine_reports_removal_and_syncs_after_rejoining(tmp_path: Path) -> None:
    async with temporary_classroom(tmp_path, ("A", "B", "C")) as classroom:
        *_, computer = classroom.school.nodes
        mia = classroom.students[0]

        async def reports_removal() -> bool:
            status = await computer.status()
            return status.is_removed and "removed this computer" in status.alarm_text

        async def is_listed_as_rejected() -> bool:
            page = await machines.load_overview(classroom.admin)
            (name,) = (row.name for row in page.machines if row.machine == first)
            return any(attempt.address.startswith(f"{name} (") for attempt in page.attempts)

        async def has_rejoined(before: int | None) -> bool:
            if not computer.link.connected or (await computer.link.hello()).machine in (None, before):
                return False
            return (await computer.status()).quorum

        # Removed while running: Mia's submission is queued, and no other machine is reported as needed.
        first = (await computer.link.hello()).machine
        assert first is not None
        await machines.remove_machine(classroom.admin, machine=first)
        await eventually(reports_removal)
        await eventually(is_listed_as_rejected)
        assert (await computer.status()).quorum_shortfall is None
        work = pdfs.sample(tmp_path)
        prepared = await submit.prepare_submission(mia, assignment=classroom.assignment, paths=[work])
        await submit.submit_files(mia, assignment=classroom.assignment, prepared=prepared)
        assert (await computer.status()).unsynced
        file = await machines.create_provisioning_file(classroom.admin, destination=tmp_path / "join.json")
        with pytest.raises(NodeRequestError, match="write access"):
            await setup.join_school(computer.link, provisioning=file)
        permit_rejoin(computer.data, file.read_bytes())
        await setup.join_school(computer.link, provisioning=file)
        await eventually(lambda: has_rejoined(first))

        async def is_committed() -> bool:
            (row,) = (await load_grading_list(classroom.instructor, assignment=classroom.assignment)).rows
            return bool(row.versions)

        await eventually(is_committed)

        # Removed while it is off, and given a provisioning file before it starts.
        second = (await computer.link.hello()).machine
        computer.stop()
        assert second is not None
        await machines.remove_machine(classroom.admin, machine=second)
        shutil.copy(file, computer.data / PROVISIONING_FILE)
        await computer.restart()
        await eventually(lambda: has_rejoined(second))

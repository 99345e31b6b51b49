"""A room outgrows snapshots, and its guests and clones become members."""

import asyncio
import shutil
from contextlib import closing
from pathlib import Path

import pytest

from lms_desktop.client.machines import machines
from lms_desktop.client.overview.dashboard import load_administrator_overview
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.demo.school import DemoSchool
from lms_desktop.doctor.checks import run_checks
from lms_desktop.protocol.local import ItemState
from lms_desktop.school.machines.machines import list_machines, list_tokens
from tests.client import pdfs
from tests.e2e.lab import Classroom, create_classroom, sign_in, submit_file
from tests.node.launcher import node_command
from tests.support.async_tests import async_test
from tests.support.machines.guest_machines import boot
from tests.support.polling import eventually

pytestmark = pytest.mark.slow


@async_test
async def test_large_snapshots_are_reported_until_the_guests_have_become_members(tmp_path: Path) -> None:
    command = node_command(snapshot_interval=10, large_snapshot_bytes=1_000)
    school = DemoSchool(tmp_path / "school", ("A",), command=command)
    (voter,) = school.nodes
    (computer,) = create_demo_nodes(tmp_path, ("G",))
    computer.data.mkdir(parents=True)
    file = computer.data / PROVISIONING_FILE

    with closing(school), closing(computer):
        room = await create_classroom(school)
        await machines.create_provisioning_file(room.admin, destination=file, guests=True)
        (guest_token,) = [row for row in await room.admin.query(list_tokens) if row.is_guest_token]
        await boot(computer)
        admin = await sign_in(school, room.admin.person.username, computer)

        async def is_warned() -> bool:
            warnings = (await load_administrator_overview(admin)).machine_warnings
            return any("more than 200 MB" in warning for warning in warnings)

        await eventually(is_warned)
        for node in (voter, computer):
            findings = await asyncio.to_thread(run_checks, node.data)
            (finding,) = [finding for finding in findings if finding.area == "snapshots_large"]
            assert "unfrozen volume" in finding.fix

        standard = await machines.create_provisioning_file(room.admin, destination=tmp_path / "standard.json")
        student = await sign_in(school, room.students[0].person.username, computer)
        voter.kill()
        await submit_file(student, room.assignment, pdfs.sample(tmp_path), until=ItemState.SAVED)
        computer.kill()
        shutil.copy(standard, file)
        await voter.restart()
        await boot(computer)

        async def has_arrived() -> bool:
            return bool(
                (await load_assignment_details(room.students[0], assignment=room.assignment)).versions
            )

        await eventually(has_arrived)
        record = (await room.admin.query(list_machines))[-1]
        assert (record.machine, record.is_guest) == ((await computer.link.hello()).machine, False)

        await eventually(is_warned)
        await machines.revoke_provisioning_token(room.admin, token=guest_token.token)

        async def is_cleared() -> bool:
            return not await is_warned()

        await eventually(is_cleared)


@async_test
async def test_clone_joins_with_the_provisioning_file_if_the_originals_key_is_refused(
    classroom: Classroom, tmp_path: Path
) -> None:
    command = (*node_command(fake_hardware=True), "--laptop", "on")
    original, clone = create_demo_nodes(tmp_path, ("B", "C"), command=command)

    with closing(original), closing(clone):
        file = await machines.create_provisioning_file(classroom.admin, destination=tmp_path / "room.json")
        original.data.mkdir(parents=True)
        shutil.copy(file, original.data / PROVISIONING_FILE)
        await boot(original)
        number = (await original.link.hello()).machine or 0

        async def knows_its_record() -> bool:
            return number in [row.machine for row in await original.link.query(list_machines)]

        await eventually(knows_its_record)
        await asyncio.to_thread(original.stop)
        shutil.copytree(original.data, clone.data)
        shutil.copy(file, clone.data / PROVISIONING_FILE)
        await machines.remove_machine(classroom.admin, machine=number)
        await boot(clone)
        assert [row.name for row in await classroom.admin.query(list_machines) if row.active] == ["A", "C"]

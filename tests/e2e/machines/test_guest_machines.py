"""Guest machines, which are wiped at boot, join automatically and can submit work."""

import asyncio
from dataclasses import replace
from pathlib import Path

import pytest
from msgspec import structs

from lms_desktop.client.errors import CommandRejectedError
from lms_desktop.client.machines import machines
from lms_desktop.client.signin.signin import sign_in
from lms_desktop.client.submissions import submit
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.node.membership.guest import GUEST_FILE
from lms_desktop.protocol.local import ItemState, MachineInfo
from lms_desktop.school.machines.machines import MachineRow as SchoolMachine
from lms_desktop.school.machines.machines import list_machines
from lms_desktop.school.outcomes import Outcome
from tests.client import pdfs
from tests.e2e.lab import Classroom, submit_file, temporary_classroom
from tests.support.async_tests import async_test
from tests.support.machines.guest_machines import boot, wipe
from tests.support.polling import eventually

pytestmark = pytest.mark.slow


async def guests(classroom: Classroom) -> list[SchoolMachine]:
    return [row for row in await classroom.admin.query(list_machines) if row.is_guest]


@async_test
async def test_wiped_guest_rejoins_and_its_old_record_is_retired(tmp_path: Path) -> None:
    async with temporary_classroom(tmp_path / "school", ("A", "B", "C")) as classroom:
        await wait_for_voters(classroom.school.nodes)
        (guest,) = create_demo_nodes(tmp_path / "guest", ("G",))
        guest.data.mkdir(parents=True, exist_ok=True)
        await machines.create_provisioning_file(
            classroom.admin, destination=guest.data / PROVISIONING_FILE, label="Room 12", guests=True
        )
        try:
            await boot(guest)
            assert (guest.data / PROVISIONING_FILE).exists(), "the guest needs it at the next boot"
            (first,) = await eventually(lambda: guests(classroom))
            assert first.active
            assert not first.storage_node
            with pytest.raises(CommandRejectedError) as caught:
                await machines.set_storage_node(classroom.admin, machine=first.machine, storage_node=True)
            assert caught.value.code == Outcome.GUEST_MACHINE

            student = await sign_in(
                guest.link,
                username=classroom.students[0].person.username,
                passphrase=classroom.passphrase(classroom.students[0].person.username),
                user_data=tmp_path / "user",
            )
            item = await submit_file(
                student, classroom.assignment, pdfs.sample(tmp_path), until=ItemState.DURABLE
            )
            assert item.state is ItemState.DURABLE
            status = await student.status()
            assert (status.unsynced, status.guest, status.role) == (0, True, "learner")

            await asyncio.to_thread(guest.stop)
            wipe(guest)
            await boot(guest)

            async def replaced() -> bool:
                rows = {row.machine: row.active for row in await guests(classroom)}
                return len(rows) == 1 and first.machine not in rows

            await eventually(replaced)
            page = await machines.load_overview(classroom.admin)
            assert sum(row.guest for row in page.machines) == 1, "retired guests are not listed"

            async def can_shut_down() -> bool:
                return machines.check_lab_shutdown(await machines.load_overview(classroom.admin)).safe

            await eventually(can_shut_down)
            session = await sign_in(
                guest.link,
                username=classroom.students[0].person.username,
                passphrase=classroom.passphrase(classroom.students[0].person.username),
                user_data=tmp_path / "user",
            )

            async def has_submission() -> bool:
                page = await load_assignment_details(session, assignment=classroom.assignment)
                return len(page.versions) == 1

            await eventually(has_submission)

            # A disk image taken after joining contains keys from an earlier boot.
            (second,) = [row for row in await guests(classroom) if row.active]
            await asyncio.to_thread(guest.stop)
            (guest.data / GUEST_FILE).write_text('{"run": "another", "joined_ms": 0}')
            await boot(guest)

            async def renewed() -> bool:
                rows = {row.machine: row.active for row in await guests(classroom)}
                return len(rows) == 1 and second.machine not in rows

            await eventually(renewed)

            token = (await machines.list_provisioning_tokens(classroom.admin))[0]
            assert token.label == "Room 12"
            await machines.revoke_provisioning_token(classroom.admin, token=token.token)
            assert not [
                row for row in await machines.list_provisioning_tokens(classroom.admin) if row.uses is None
            ]
        finally:
            await asyncio.to_thread(guest.close)


@async_test
async def test_machine_is_flagged_until_its_submission_is_durable(tmp_path: Path) -> None:
    async with temporary_classroom(tmp_path / "school", ("A", "B", "C")) as classroom:
        await wait_for_voters(classroom.school.nodes)
        a, b, _ = classroom.school.nodes

        async def row_of(name: str) -> tuple[MachineInfo, machines.MachinesOverview]:
            page = await machines.load_overview(classroom.students[0])
            return next(row for row in page.machines if row.name == name), page

        for computer in (a, b):
            await classroom.school.kill(computer)
        student = classroom.students[0]
        prepared = await submit.prepare_submission(
            student, assignment=classroom.assignment, paths=[pdfs.sample(tmp_path)]
        )
        await submit.submit_files(student, assignment=classroom.assignment, prepared=prepared)
        assert (await student.status()).unsynced == 1

        async def is_reported() -> bool:
            row, page = await row_of("C")
            online = [machine.name for machine in page.machines if machine.online]
            return row.unsynced == 1 and page.status.is_alone and online == ["C"]

        await eventually(is_reported)
        row, page = await row_of("C")
        assert machines.check_machine_shutdown(row, page).text == "Can be off, not synced yet"
        assert "keeps 1 unsynced item" in machines.check_lab_shutdown(page).text
        as_guest = replace(page, status=structs.replace(page.status, guest=True))
        answer = machines.check_lab_shutdown(as_guest)
        assert not answer.safe
        assert set(answer.needed) == {"A", "B"}
        for computer in (a, b):
            await classroom.school.restart(computer)

        async def can_shut_down() -> bool:
            return machines.check_lab_shutdown((await row_of("C"))[1]).text == "Yes, all work is synced."

        await eventually(can_shut_down)
        assert (await student.status()).unsynced == 0

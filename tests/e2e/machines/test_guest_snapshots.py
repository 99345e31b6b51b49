"""A guest that starts from a snapshot does everything but recovery and backups."""

from contextlib import closing
from pathlib import Path

import pytest

from lms_desktop.backup.errors import BackupError
from lms_desktop.client.audit.erasure import erase
from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.machines import machines
from lms_desktop.client.submissions.receipts import fetch_raw_receipt
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.client.tutor import tutor
from lms_desktop.client.tutor.conversations import decrypt_own_exchanges
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.demo.school import DemoSchool
from lms_desktop.node.backup.source import LedgerSource
from lms_desktop.protocol.local import ItemState
from lms_desktop.protocol.repair import StartRepair
from lms_desktop.school.tutor.tutor import list_author_exchanges, list_conversation_exchanges
from tests.client import pdfs
from tests.e2e.lab import create_classroom, sign_in, submit_file
from tests.node.launcher import node_command
from tests.support.async_tests import async_test
from tests.support.machines.guest_machines import boot
from tests.support.polling import eventually

pytestmark = pytest.mark.slow


@async_test
async def test_guest_reads_and_erases_what_predates_its_snapshot(tmp_path: Path) -> None:
    school = DemoSchool(tmp_path / "school", ("A",))
    (voter,), (guest,) = school.nodes, create_demo_nodes(tmp_path / "guest", ("G",))
    voter.command = node_command(snapshot_interval=10)

    async def is_in_step() -> bool:
        return (await guest.status()).digest == (await voter.status()).digest

    with closing(school), closing(guest):
        classroom = await create_classroom(school)
        (student,), course = classroom.students, classroom.course
        await submit_file(student, classroom.assignment, pdfs.sample(tmp_path), until=ItemState.ACCEPTED)
        for text in ("What is a triangle?", "What is a circle?"):
            async for _ in tutor.ask(
                student, course=course, conversation=tutor.new_conversation_id(), text=text
            ):
                pass
        arguments = student.person.number, course, 0
        expected = await decrypt_own_exchanges(
            student, await student.query(list_author_exchanges, *arguments)
        )
        guest.data.mkdir(parents=True, exist_ok=True)
        await machines.create_provisioning_file(
            classroom.admin, destination=guest.data / PROVISIONING_FILE, guests=True
        )
        await boot(guest)
        await eventually(is_in_step)

        student = await sign_in(school, student.person.username, guest)
        rows = await student.query(list_author_exchanges, *arguments)
        assert [row.ciphertext for row in rows] == [b"", b""]
        assert await decrypt_own_exchanges(student, rows) == expected
        (version,) = (await load_assignment_details(student, assignment=classroom.assignment)).versions
        await fetch_raw_receipt(student, version)

        await erase(classroom.admin, entries=[rows[1].position], reason="Requested")
        await eventually(is_in_step)
        assert not (await guest.status()).alarms
        with pytest.raises(BackupError, match="guest"):
            LedgerSource(guest.data, 0)

        conversation = tutor.new_conversation_id()
        async for _ in tutor.ask(student, course=course, conversation=conversation, text="What is a square?"):
            pass
        recent = await eventually(lambda: student.query(list_conversation_exchanges, conversation))
        voter.kill()
        guest.kill()
        await guest.restart()
        offline, local = await decrypt_own_exchanges(student, [rows[0], *recent])
        assert "could not be downloaded" in offline.error
        assert local.question == "What is a square?"
        with pytest.raises(NodeRequestError, match="guest computer"):
            await guest.link.call(StartRepair(bytes(32), classroom.admin.cluster_id))

"""The doctor on real machines, running and stopped; the diagnostics; and logs that name nobody."""

import asyncio
import io
import json
import subprocess
import zipfile
from pathlib import Path

import pytest

from lms_desktop.client.machines import diagnostics, machines
from lms_desktop.client.questions import questions as questions_api
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.processes import child_command, child_environment
from tests.client import pdfs
from tests.e2e.lab import Classroom, classroom, eventually, hand_in

pytestmark = pytest.mark.slow

QUESTION = "Why does Zebedee's sorting loop end?"


def doctor(data: Path, *arguments: str) -> tuple[int, dict[str, list[dict[str, str]]]]:
    """Exit status and the findings by area."""
    done = subprocess.run(
        child_command("doctor", "--json", "--data", str(data), *arguments),
        env={**child_environment(), "LANGUAGE": "en"},
        capture_output=True,
        text=True,
        timeout=180,
        check=False,
    )
    assert "Traceback" not in done.stderr
    found: dict[str, list[dict[str, str]]] = {}
    for finding in json.loads(done.stdout)["findings"]:
        found.setdefault(finding["area"], []).append(finding)
    return done.returncode, found


def states(found: dict[str, list[dict[str, str]]], area: str) -> set[str]:
    return {finding["state"] for finding in found[area]}


async def _logs(room: Classroom, folder: Path) -> str:
    """Everything that the school's machines and one export wrote down."""
    data = room.school.seats[2].data
    file = await diagnostics.export(data, destination=folder / "diagnostics.zip")
    with zipfile.ZipFile(io.BytesIO(file.read_bytes())) as archive:
        names = archive.namelist()
        exported = [archive.read(name).decode() for name in names]
    assert {"report.txt", "report.json", "versions.txt", "logs/node.log"} <= set(names)
    logs = [path.read_text() for seat in room.school.seats for path in (seat.data / "logs").glob("*")]
    return "\n".join((*exported, *logs))


def test_a_school_in_order_one_that_misses_a_machine_and_what_is_written_down(tmp_path: Path) -> None:
    async def run() -> None:
        async with classroom(tmp_path / "school", ("A", "B", "C")) as room:
            seats = room.school.seats
            await wait_for_voters(seats)
            student = room.students[0]
            work = tmp_path / "Zebedee's private essay.pdf"
            work.write_bytes(pdfs.sample(tmp_path).read_bytes())
            await hand_in(student, room.assignment, work)
            await questions_api.ask_instructor(student, course=room.course, text=QUESTION)
            refused = machines.set_keeper(student, machine=2, keeper=False)
            with pytest.raises(Exception, match="administrator"):
                await refused

            status, found = await asyncio.to_thread(doctor, seats[0].data)
            assert status == 0, found
            for area in ("folder", "disk", "key", "permissions", "service", "school", "quorum", "clock"):
                assert states(found, area) == {"ok"}, (area, found[area])
            assert states(found, "network") == {"ok"}
            assert all(
                finding["fix"] for area in found.values() for finding in area if finding["state"] == "note"
            )
            status, found = await asyncio.to_thread(doctor, seats[0].data, "b")
            assert (status, states(found, "heard")) == (0, {"ok"})

            await room.school.kill(seats[1])

            async def missed() -> bool:
                page = await machines.machines_page(room.admin)
                return not next(row.online for row in page.machines if row.name == "B")

            await eventually(missed)
            status, found = await asyncio.to_thread(doctor, seats[0].data, "B")
            assert status == 1
            assert "nothing listens there" in found["consensus"][0]["what"]
            assert "Start its service" in found["files"][0]["fix"]
            status, found = await asyncio.to_thread(doctor, seats[0].data, "PC-99")
            assert "no machine called PC-99" in found["machine"][0]["what"]
            _status, found = await asyncio.to_thread(doctor, seats[0].data)
            assert "B" in found["network"][-1]["what"]
            status, found = await asyncio.to_thread(doctor, seats[1].data)
            assert states(found, "service") == {"note"}, "it does not run, and that is told"
            assert states(found, "school") == {"ok"}, "its ledger can be read all the same"
            (seats[1].data / "machine.key").chmod(0o644)
            _status, found = await asyncio.to_thread(doctor, seats[1].data)
            assert states(found, "permissions") == {"fault"}

            written = await _logs(room, tmp_path)
            people = [room.admin, room.instructor, *room.students]
            secrets = [person.person.name for person in people]
            for secret in (*secrets, "Zebedee", "Testing", "Work 1", "sorting loop"):
                assert secret not in written, secret

    asyncio.run(run())


def test_a_folder_without_anything_is_told_what_comes_next(tmp_path: Path) -> None:
    status, found = doctor(tmp_path / "none")
    assert status == 0
    assert states(found, "folder") == {"note"}
    assert not (tmp_path / "none").exists(), "looking makes nothing"

"""`lms-desktop doctor` on running and stopped nodes, and the absence of personal data in logs."""

import asyncio
import io
import json
import subprocess
import zipfile
from pathlib import Path

import pytest

from lms_desktop.client.machines import diagnostics, machines
from lms_desktop.client.messages import threads
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.system.subprocesses import subprocess_command, subprocess_environment
from tests.client import pdfs
from tests.e2e.lab import Classroom, submit_file, temporary_classroom
from tests.support.async_tests import async_test
from tests.support.polling import eventually

pytestmark = pytest.mark.slow

QUESTION = "Why does Zebedee's sorting loop end?"


def doctor(data: Path, *arguments: str) -> tuple[int, dict[str, list[dict[str, str]]]]:
    """Run the doctor and return its exit status and findings by area."""
    result = subprocess.run(
        subprocess_command("doctor", "--json", "--data", str(data), *arguments),
        env={**subprocess_environment(), "LANGUAGE": "en"},
        capture_output=True,
        text=True,
        timeout=180,
        check=False,
    )
    assert "Traceback" not in result.stderr
    findings: dict[str, list[dict[str, str]]] = {}
    for finding in json.loads(result.stdout)["findings"]:
        findings.setdefault(finding["area"], []).append(finding)
    return result.returncode, findings


def states(findings: dict[str, list[dict[str, str]]], area: str) -> set[str]:
    return {finding["state"] for finding in findings[area]}


async def _logs(classroom: Classroom, folder: Path) -> str:
    """Return the text of all node logs and of one diagnostics export."""
    data = classroom.school.nodes[2].data
    file = await diagnostics.export_diagnostics(data, destination=folder / "diagnostics.zip")
    with zipfile.ZipFile(io.BytesIO(file.read_bytes())) as archive:
        names = archive.namelist()
        exported = [archive.read(name).decode() for name in names]
    assert {"report.txt", "report.json", "versions.txt", "logs/node.log"} <= set(names)
    logs = [
        path.read_text() for machine in classroom.school.nodes for path in (machine.data / "logs").glob("*")
    ]
    return "\n".join((*exported, *logs))


@async_test
async def test_doctor_diagnoses_cluster_and_logs_contain_no_personal_data(tmp_path: Path) -> None:
    async with temporary_classroom(tmp_path / "school", ("A", "B", "C")) as classroom:
        computers = classroom.school.nodes
        await wait_for_voters(computers)
        student = classroom.students[0]
        work = tmp_path / "Zebedee's private essay.pdf"
        work.write_bytes(pdfs.sample(tmp_path).read_bytes())
        await submit_file(student, classroom.assignment, work)
        await threads.ask_instructor(student, course=classroom.course, text=QUESTION)
        unauthorized = machines.set_storage_node(student, machine=2, storage_node=False)
        with pytest.raises(Exception, match="administrator"):
            await unauthorized

        status, findings = await asyncio.to_thread(doctor, computers[0].data)
        assert status == 0, findings
        for area in ("folder", "disk", "key", "permissions", "service", "school", "quorum", "clock"):
            assert states(findings, area) == {"ok"}, (area, findings[area])
        assert states(findings, "network") == {"ok"}
        assert all(
            finding["fix"] for area in findings.values() for finding in area if finding["state"] == "note"
        )
        status, findings = await asyncio.to_thread(doctor, computers[0].data, "b")
        assert (status, states(findings, "reachability")) == (0, {"ok"})

        await classroom.school.kill(computers[1])

        async def is_offline() -> bool:
            page = await machines.load_overview(classroom.admin)
            return not next(row.online for row in page.machines if row.name == "B")

        await eventually(is_offline)
        status, findings = await asyncio.to_thread(doctor, computers[0].data, "B")
        assert status == 1
        assert "connection refused" in findings["consensus"][0]["what"]
        assert "Start the background service" in findings["files"][0]["fix"]
        status, findings = await asyncio.to_thread(doctor, computers[0].data, "PC-99")
        assert "No computer named PC-99" in findings["machine"][0]["what"]
        status, findings = await asyncio.to_thread(doctor, computers[0].data)
        assert (status, findings["storage_computer"][0]["what"]) == (1, "A storage computer is offline: B.")
        status, findings = await asyncio.to_thread(doctor, computers[1].data)
        assert states(findings, "service") == {"fault"}, "a stopped node must be reported"
        assert states(findings, "school") == {"ok"}, "the ledger must still be readable"
        (computers[1].data / "machine.key").chmod(0o644)
        _status, findings = await asyncio.to_thread(doctor, computers[1].data)
        assert states(findings, "permissions") == {"fault"}

        log_text = await _logs(classroom, tmp_path)
        people = [classroom.admin, classroom.instructor, *classroom.students]
        secrets = [person.person.name for person in people]
        for secret in (*secrets, "Zebedee", "Testing", "Work 1", "sorting loop"):
            assert secret not in log_text, secret


def test_missing_data_folder_is_reported_as_a_note(tmp_path: Path) -> None:
    status, findings = doctor(tmp_path / "none")
    assert status == 0
    assert states(findings, "folder") == {"note"}
    assert not (tmp_path / "none").exists(), "the doctor must not create the folder"

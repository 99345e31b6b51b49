"""Steps 4 and 5: a submission with its receipt, and two submissions interrupted by crashes."""

import asyncio
import hashlib
import json
import os
from pathlib import Path

from lms_desktop.client.courses import course
from lms_desktop.client.files.printouts import RECEIPT_ATTACHMENT
from lms_desktop.client.overview import dashboard
from lms_desktop.client.session import Session
from lms_desktop.client.submissions import receipts, submit
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.demo.cluster import poll_until, verify_on
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import STUDENTS
from lms_desktop.protocol.local import ItemState
from lms_desktop.resources import resource
from lms_desktop.school import deadlines
from lms_desktop.school.submissions.submission_status import SubmissionStatusRow
from lms_desktop.school.submissions.submissions import SubmissionRow
from lms_desktop.system.subprocesses import subprocess_environment
from tests.client.pdfs import grow_pdf, unique
from tests.e2e.apps.submit_file import COMMAND
from tests.e2e.lab import read_single_file, sha256_of
from tests.e2e.scenario.setup_steps import MATERIAL
from tests.e2e.scenario.state import ScenarioError, ScenarioState, expect

MIA, YUSUF, ZOFIA = (student.username for student in STUDENTS)
BIG_BYTES = 24 * 1024 * 1024
FIRST_FILE, SEED = "mine.pdf", 20_260_101


async def submit_and_verify(scenario: ScenarioState) -> None:
    """Check the dashboard and material, submit a file and verify its receipt offline."""
    mia = await scenario.sign_in(MIA, scenario.machines["C"])

    async def due() -> SubmissionStatusRow | None:
        items = (await dashboard.load_student_overview(mia)).due
        return items[0] if items else None

    item = await poll_until(due, "The assignment does not appear on the student's dashboard.")
    output = deadlines.format_time_left(item.due, await mia.now_ms(), mia.zone)
    expect(output == "3 days left", f"The dashboard says “{output}”, not “3 days left”.")
    data = await read_single_file(await course.open_material(mia, material=scenario.material))
    original = resource(*MATERIAL).read_bytes()
    expect(data == original, "The material in the app is not the PDF that was uploaded.")

    path = unique(scenario.folder, FIRST_FILE, SEED)
    await _submit(scenario, mia, path)
    version = (await load_assignment_details(mia, assignment=scenario.assignment)).versions[0]
    content = await read_single_file(await submit.open_own_submission(mia, version=version))
    expect(content == path.read_bytes(), "The stored file differs from the submitted file.")
    repeated = await submit.prepare_submission(mia, assignment=scenario.assignment, paths=[path])
    expect(repeated.is_unchanged, "The preflight does not notice the same file a second time.")
    await _receive_receipt(scenario, mia, version)


async def _submit(scenario: ScenarioState, session: Session, path: Path) -> None:
    prepared = await submit.prepare_submission(session, assignment=scenario.assignment, paths=[path])
    expect(
        prepared.files[0].pages > 0 and not prepared.is_unchanged, "The preflight is wrong about a new PDF."
    )
    _record_input(scenario, session.person.username, path)
    steps: list[submit.SubmissionProgress] = []
    item = await submit.submit_files(
        session, assignment=scenario.assignment, prepared=prepared, on_progress=steps.append
    )
    encrypted = [step.done for step in steps]
    expect(bool(encrypted) and encrypted[-1] == prepared.size, "The progress does not reach the file's size.")
    item = await submit.wait_for_submission(session, item=item, on_progress=steps.append)
    expect(item.state is ItemState.DURABLE, f"The submission is {item.state}, not durable.")
    expect(sorted(encrypted) == encrypted, "The progress went backwards.")


def _record_input(scenario: ScenarioState, username: str, path: Path) -> None:
    scenario.submitted_files[username] = path
    scenario.report.inputs[path.name] = sha256_of(path).hex()


async def _receive_receipt(scenario: ScenarioState, session: Session, version: SubmissionRow) -> None:
    receipt = await receipts.load_receipt(session, version=version, wait_until_durable=True)
    path = scenario.submitted_files[session.person.username]
    expect(
        [file.sha256 for file in receipt.details.files] == [sha256_of(path)],
        "The receipt's SHA-256 does not match the file.",
    )
    expect(receipt.state is ItemState.DURABLE, "The receipt does not show the submission as durable.")
    expect(len(receipt.stored_on) >= 2, "The receipt names fewer than two machines that hold the work.")
    saved = scenario.folder / f"receipt-{session.person.username}-{version.number}.pdf"
    saved.write_bytes(await receipts.render_receipt_pdf(session, receipt=receipt))
    scenario.receipts.append(saved)
    scenario.report.receipts.append(
        {
            "student": session.person.username,
            "short_code": receipt.short_code,
            "sha256": receipt.details.files[0].sha256.hex(),
            "state": str(receipt.state),
            "accepted_ms": receipt.version.timestamp,
            "signed_by": receipt.signed_by,
            "holders": list(receipt.stored_on),
            "file": saved.name,
        }
    )
    await verify(scenario, saved, scenario.machines["A"])


async def verify(scenario: ScenarioState, receipt: Path, machine: DemoNode) -> None:
    """Check that `lms-desktop verify` accepts a receipt and rejects it with one bit flipped."""
    status, output = await verify_on(receipt, machine)
    expect(status == 0, f"A valid receipt does not verify on machine {machine.name}: {output}")
    forged = scenario.folder / f"forged-{receipt.name}"
    forged.write_bytes(_tampered(receipt))
    status, output = await verify_on(forged, machine)
    expect(status != 0, f"A tampered receipt verifies on machine {machine.name}: {output}")
    forged.unlink()


def _tampered(receipt: Path) -> bytes:
    """The machine-readable receipt of a PDF with one bit of its file list changed."""
    from pypdf import PdfReader

    raw = bytearray(PdfReader(receipt).attachments[RECEIPT_ATTACHMENT][0])
    raw[-1] ^= 1
    return bytes(raw)


async def kill_leader(scenario: ScenarioState) -> None:
    """Kill the leader during an upload, and check that exactly one submission results."""
    leader = await scenario.leader()
    before = (await leader.status()).leader
    machine = next(machine for machine in reversed(scenario.members) if machine is not leader)
    session = await scenario.sign_in(YUSUF, machine)
    path = _big_pdf(scenario, "sample-halving-2.pdf", "yusuf.pdf")
    prepared = await submit.prepare_submission(session, assignment=scenario.assignment, paths=[path])
    _record_input(scenario, YUSUF, path)
    item = await submit.submit_files(session, assignment=scenario.assignment, prepared=prepared)

    def kill_in_mid_upload(step: submit.SubmissionProgress) -> None:
        if leader.is_alive and step.item is not None and not step.item.state.is_settled:
            scenario.kill(leader)

    item = await submit.wait_for_submission(
        session, item=item, until=ItemState.ACCEPTED, on_progress=kill_in_mid_upload
    )
    expect(not leader.is_alive, "The upload was over before the leader could be killed.")
    expect(item.state in (ItemState.ACCEPTED, ItemState.DURABLE), f"The submission is only {item.state}.")
    after = (await (await scenario.leader()).status()).leader
    scenario.report.leaders.append({"before": before, "after": after})
    await leader.restart()
    item = await submit.wait_for_submission(session, item=item)
    expect(item.state is ItemState.DURABLE, "The submission did not become durable after the restart.")
    await _check_versions(scenario, session, 1)


async def kill_student(scenario: ScenarioState) -> None:
    """Kill a student's app and node during an upload, and check that it resumes."""
    machine = scenario.machines["C"]
    account = scenario.accounts[MIA]
    scenario.sessions.pop(MIA).sign_out()
    before = (await (await scenario.leader()).status()).leader
    path = _big_pdf(scenario, "sample-halving-1.pdf", "mia-2.pdf")
    _record_input(scenario, MIA, path)
    task = {
        "data": str(machine.data),
        "user_data": str(machine.user_data),
        "username": account.username,
        "passphrase": account.passphrase,
        "assignment": scenario.assignment,
        "path": str(path),
    }
    pid = await _kill_app_in_mid_upload(task)
    scenario.report.killed.append(pid)
    scenario.kill(machine)
    await scenario.leader()  # The cluster continues without this machine.
    await machine.restart()
    session = await scenario.sign_in(MIA, machine)
    uploads = await submit.list_pending_uploads(session)
    if uploads:
        expect(len(uploads) == 1 and not uploads[0].missing_file, "The interrupted upload cannot be resumed.")
        item = await submit.resume_upload(session, upload=uploads[0])
    else:
        waiting = [item for item in await session.outbox() if item.manifest is not None]
        expect(bool(waiting), "The work is not there after the kill.")
        item = waiting[-1]
    item = await submit.wait_for_submission(session, item=item)
    expect(item.state is ItemState.DURABLE, "The resumed submission did not become durable.")
    expect(not await submit.list_pending_uploads(session), "The finished upload is still listed as pending.")
    after = (await (await scenario.leader()).status()).leader
    scenario.report.leaders.append({"before": before, "after": after})
    await _check_versions(scenario, session, 2)


async def _kill_app_in_mid_upload(task: dict[str, object]) -> int:
    """Start a client process, kill it halfway through the upload and return its process ID."""
    app = await asyncio.create_subprocess_exec(
        *COMMAND,
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        env=subprocess_environment(),
    )
    assert app.stdin is not None
    assert app.stdout is not None
    app.stdin.write(json.dumps(task).encode() + b"\n")
    await app.stdin.drain()
    try:
        while line := await app.stdout.readline():
            step = json.loads(line)
            if step["state"] is None and 2 * step["done"] >= step["total"]:
                app.kill()
                await app.wait()
                return app.pid
    finally:
        if app.returncode is None:
            app.kill()
        await app.wait()
    raise ScenarioError("The student's app ended before it could be killed.")


async def _check_versions(scenario: ScenarioState, session: Session, number: int) -> None:
    """Check that there are `number` versions, and that the newest has the right file and receipt."""
    page = await load_assignment_details(session, assignment=scenario.assignment)
    expect(len(page.versions) == number, f"There are {len(page.versions)} versions, not {number}.")
    newest = page.versions[0]
    expect(newest.number == number, "Version numbers are not consecutive.")
    content = await read_single_file(await submit.open_own_submission(session, version=newest))
    same = hashlib.sha256(content).digest() == sha256_of(scenario.submitted_files[session.person.username])
    expect(same, "The stored file differs from the submitted file.")
    await _receive_receipt(scenario, session, newest)


def _big_pdf(scenario: ScenarioState, sample: str, name: str) -> Path:
    return grow_pdf(resource("courses", sample), scenario.folder / name, os.urandom(BIG_BYTES))

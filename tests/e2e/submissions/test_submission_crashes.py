"""Kill the leader, a follower, the student's node or the app at ten points during a submission.

Each time, exactly one submission must result, with the right file and a valid receipt.
"""

import asyncio
import json
import os
import random
import signal
from pathlib import Path

import pytest

from lms_desktop.client.files.local_autosaves import LocalAutosaveStore
from lms_desktop.client.signin import signin
from lms_desktop.client.submissions import submit
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import STUDENTS, wait_for_voters
from lms_desktop.system.subprocesses import subprocess_environment
from tests.client import pdfs
from tests.client.pdfs import grow_pdf
from tests.e2e.apps.submit_file import COMMAND, FAST_KDF_ARGUMENT
from tests.e2e.lab import Classroom, assert_submitted_once, new_assignment
from tests.node.launcher import TRIGGER_FILE
from tests.support.async_tests import async_test
from tests.support.polling import eventually

SEED = 20_260_102
CHUNKS = 6

STORAGE_NODE_POINTS = ("store-before-attestation", "store-after-attestation")
CRASH_POINTS = (
    "chunk-stored",
    "all-chunks-stored",
    "outbox-before-fsync",
    "outbox-after-fsync",
    *STORAGE_NODE_POINTS,
    "before-proposal",
    "after-proposal",
    "before-acknowledgement",
    "before-receipt",
)
VICTIMS = ("leader", "follower", "student", "app")
DEFAULT_TIER = (("after-proposal", "leader"), ("outbox-after-fsync", "student"), ("chunk-stored", "app"))


def _large_pdf(folder: Path, seed: int) -> Path:
    extra = random.Random(seed).randbytes((CHUNKS - 1) * 1024 * 1024 + 777)
    return grow_pdf(pdfs.sample(folder), folder / "work.pdf", extra)


async def _roles(lab: Classroom) -> dict[str, DemoNode]:
    """Return the nodes by role, restarting the student's node until another one is the leader."""
    *others, own = lab.school.nodes

    async def find_leader() -> DemoNode | None:
        leaders = [node for node in others if (await node.status()).role == "leader"]
        return leaders[0] if leaders else None

    await wait_for_voters(lab.school.nodes)
    while (leader := await find_leader()) is None:
        own.kill()
        await eventually(find_leader)
        await own.restart()
        await wait_for_voters(lab.school.nodes)
    return {"leader": leader, "follower": next(node for node in others if node is not leader), "student": own}


class KillTrigger:
    """Instructs a node to kill a process at a trace point."""

    def __init__(self, node: DemoNode, point: str, skip: int) -> None:
        self._file = node.folder / TRIGGER_FILE
        self._when = f"{point} {skip}"

    def arm(self, victim: int) -> None:
        """Set the ID of the process to kill."""
        self._file.write_text(f"{self._when} {victim} SIGKILL")

    @property
    def has_fired(self) -> bool:
        """Whether the node reached the trace point. If not, the process died for another reason."""
        return not self._file.exists()


@pytest.mark.skipif(os.name != "posix", reason="processes are killed with SIGKILL")
@pytest.mark.parametrize(
    ("point", "victim"),
    [
        pytest.param(point, victim, marks=() if (point, victim) in DEFAULT_TIER else pytest.mark.slow)
        for point in CRASH_POINTS
        for victim in VICTIMS
    ],
)
@async_test
async def test_crash_neither_loses_nor_duplicates_a_submission(
    faulty_lab: Classroom, tmp_path: Path, victim: str, point: str
) -> None:
    seed = SEED + 10 * VICTIMS.index(victim) + CRASH_POINTS.index(point)
    skip = random.Random(seed).randrange(CHUNKS) if point == "chunk-stored" else 0
    print(f"seed {seed}: killing the {victim} at {point} after {skip} hits")

    assignment, path = await new_assignment(faulty_lab), _large_pdf(tmp_path, seed)
    nodes = await _roles(faulty_lab)
    watched = victim if victim in ("leader", "follower") else "follower"
    trigger = KillTrigger(nodes[watched if point in STORAGE_NODE_POINTS else "student"], point, skip)
    if victim == "app":
        await _killed_app(faulty_lab, assignment, path, trigger)
        return
    student = faulty_lab.students[0]
    machine = nodes[victim]
    prepared = await submit.prepare_submission(student, assignment=assignment, paths=[path])
    assert machine.pid is not None
    trigger.arm(machine.pid)
    submit_task = asyncio.create_task(submit.submit_files(student, assignment=assignment, prepared=prepared))

    async def dead() -> bool:
        return not machine.is_alive

    await eventually(dead)
    assert trigger.has_fired
    await machine.restart()
    await assert_submitted_once(faulty_lab, student, assignment, await submit_task, path)


async def _killed_app(lab: Classroom, assignment: int, path: Path, trigger: KillTrigger) -> None:
    """Submit from a separate app process, kill it, and resume at the next sign-in."""
    own, username = lab.school.nodes[-1], STUDENTS[0].username
    passphrase = lab.passphrase(username)
    app = await asyncio.create_subprocess_exec(
        *COMMAND,
        FAST_KDF_ARGUMENT,
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.DEVNULL,
        env=subprocess_environment(),
    )
    trigger.arm(app.pid)
    task = {
        "data": str(own.data),
        "user_data": str(own.user_data),
        "username": username,
        "passphrase": passphrase,
        "assignment": assignment,
        "path": str(path),
    }
    await app.communicate(json.dumps(task).encode() + os.linesep.encode())
    assert app.returncode == -signal.SIGKILL, "the app ended before it was killed"
    assert trigger.has_fired
    session = await signin.sign_in(
        own.link, username=username, passphrase=passphrase, user_data=own.user_data
    )
    uploads = await submit.list_pending_uploads(session)
    if uploads:
        item = await submit.resume_upload(session, upload=uploads[0])
    else:
        submissions = [item for item in await session.outbox() if item.manifest is not None]
        item = max(submissions, key=lambda item: item.queued_ms)
    await assert_submitted_once(lab, session, assignment, item, path)
    assert not await submit.list_pending_uploads(session)
    session.sign_out()


@async_test
async def test_app_crash_right_after_queueing_does_not_submit_twice(
    lab: Classroom, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    student = lab.students[0]
    assignment = await new_assignment(lab)
    path = pdfs.sample(tmp_path)
    prepared = await submit.prepare_submission(student, assignment=assignment, paths=[path])
    with monkeypatch.context() as patch:
        patch.setattr(LocalAutosaveStore, "delete", lambda drafts, name: asyncio.sleep(0))
        item = await submit.submit_files(student, assignment=assignment, prepared=prepared)
    assert list(await student.local_autosaves.names("submit/"))
    assert not await submit.list_pending_uploads(student), "a queued submission must not be resumed"
    duplicate = submit.PendingUpload(assignment, "", "", prepared.files, item.client_session, 0)
    assert (await submit.resume_upload(student, upload=duplicate)).key == item.key
    await assert_submitted_once(lab, student, assignment, item, path)

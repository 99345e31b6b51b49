"""A submission resumes after the app and its node are suspended mid-upload."""

import asyncio
import contextlib
import json
import os
import random
import signal
import time
from pathlib import Path

import pytest

from lms_desktop.client.machines.machines import load_overview
from lms_desktop.client.signin import signin
from lms_desktop.client.submissions import submit
from lms_desktop.demo.school import STUDENTS
from lms_desktop.system.subprocesses import subprocess_environment
from tests.client import pdfs
from tests.client.pdfs import grow_pdf
from tests.e2e.apps.submit_file import COMMAND, FAST_KDF_ARGUMENT
from tests.e2e.lab import Classroom, assert_submitted_once, new_assignment
from tests.node.launcher import TRIGGER_FILE
from tests.support.async_tests import async_test
from tests.support.polling import eventually

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(os.name != "posix", reason="suspends processes with POSIX signals"),
]
CHUNKS = 6
SEED = 1_913
ASLEEP_MS = 3_000  # several election timeouts


@pytest.mark.parametrize("point", ["chunk-stored 2", "outbox-after-fsync 0"], ids=["saving", "sending"])
@async_test
async def test_upload_resumes_after_machine_sleeps(faulty_lab: Classroom, tmp_path: Path, point: str) -> None:
    first, *_others, own = faulty_lab.school.nodes
    assignment = await new_assignment(faulty_lab)
    extra = random.Random(SEED).randbytes(CHUNKS << 20)
    path = grow_pdf(pdfs.sample(tmp_path), tmp_path / "work.pdf", extra)
    username = STUDENTS[0].username
    app = await asyncio.create_subprocess_exec(
        *COMMAND,
        FAST_KDF_ARGUMENT,
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.DEVNULL,
        env=subprocess_environment(),
    )
    trigger = own.folder / TRIGGER_FILE
    trigger.write_text(f"{point} {app.pid},{own.pid} SIGSTOP")
    task = {
        "data": str(own.data),
        "user_data": str(own.user_data),
        "username": username,
        "passphrase": faulty_lab.passphrase(username),
        "assignment": assignment,
        "path": str(path),
    }
    submit_task = asyncio.create_task(app.communicate(json.dumps(task).encode() + os.linesep.encode()))
    try:

        async def asleep() -> bool:
            assert not submit_task.done(), f"the app ended ({app.returncode}) before the machine slept"
            machines = (await load_overview(faulty_lab.admin)).machines
            (last_seen_ms,) = [row.last_seen_ms or 0 for row in machines if row.name == own.name]
            return not trigger.exists() and time.time() * 1000 - last_seen_ms > ASLEEP_MS

        await eventually(asleep)
        assert not submit_task.done()
        assert (await first.status()).quorum, "the cluster must keep its quorum"
    finally:
        trigger.unlink(missing_ok=True)
        for pid in (own.pid, app.pid):
            with contextlib.suppress(ProcessLookupError):  # It may have exited if the test failed.
                os.kill(pid or app.pid, signal.SIGCONT)
    await submit_task
    assert app.returncode == 0, "the submission did not become durable"
    session = await signin.sign_in(
        own.link, username=username, passphrase=faulty_lab.passphrase(username), user_data=own.user_data
    )
    assert not await submit.list_pending_uploads(session)
    (item,) = [queued for queued in await session.outbox() if queued.manifest is not None][-1:]
    await assert_submitted_once(faulty_lab, session, assignment, item, path)
    session.sign_out()

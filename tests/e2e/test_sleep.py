"""A machine goes to sleep in the middle of a hand-in, app and node: it wakes, and the hand-in goes on."""

import asyncio
import contextlib
import json
import os
import random
import signal
import time
from pathlib import Path

import pytest

from lms_desktop.client import signin
from lms_desktop.client.machines.machines import machines_page
from lms_desktop.client.work import submit
from lms_desktop.demo.school import STUDENTS
from lms_desktop.processes import child_environment
from tests.client import pdfs
from tests.client.pdfs import grow_pdf
from tests.e2e.app_that_hands_in import COMMAND, QUICKLY
from tests.e2e.lab import Classroom, eventually, exactly_one, new_assignment
from tests.e2e.node_that_kills import ORDER

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(os.name != "posix", reason="a process is put to sleep by a signal"),
]
CHUNKS = 6
SEED = 1_913
ASLEEP_MS = 3_000  # several election timeouts


@pytest.mark.parametrize("point", ["chunk-stored 2", "outbox-after-fsync 0"], ids=["saving", "sending"])
def test_a_machine_that_sleeps_in_mid_upload_goes_on(
    faulty_lab: Classroom, tmp_path: Path, point: str
) -> None:
    async def run() -> None:
        first, *_others, own = faulty_lab.school.seats
        assignment = await new_assignment(faulty_lab)
        extra = random.Random(SEED).randbytes(CHUNKS << 20)
        path = grow_pdf(pdfs.sample(tmp_path), tmp_path / "work.pdf", extra)
        login = STUDENTS[0].login
        app = await asyncio.create_subprocess_exec(
            *COMMAND,
            QUICKLY,
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.DEVNULL,
            env=child_environment(),
        )
        order = own.folder / ORDER
        order.write_text(f"{point} {app.pid},{own.pid} SIGSTOP")
        task = {
            "data": str(own.data),
            "user_data": str(own.user_data),
            "login": login,
            "passphrase": faulty_lab.passphrase(login),
            "assignment": assignment,
            "path": str(path),
        }
        handing_in = asyncio.create_task(app.communicate(json.dumps(task).encode() + os.linesep.encode()))
        try:

            async def asleep() -> bool:
                assert not handing_in.done(), f"the app ended ({app.returncode}) before the machine slept"
                machines = (await machines_page(faulty_lab.admin)).machines
                (heard,) = [row.last_seen_ms or 0 for row in machines if row.name == own.name]
                return not order.exists() and time.time() * 1000 - heard > ASLEEP_MS

            await eventually(asleep)
            assert not handing_in.done()
            assert (await first.status()).quorum, "the class goes on without the machine"
        finally:
            order.unlink(missing_ok=True)
            for pid in (own.pid, app.pid):
                with contextlib.suppress(ProcessLookupError):  # what failed above may be that it ended
                    os.kill(pid or app.pid, signal.SIGCONT)
        await handing_in
        assert app.returncode == 0, "the hand-in did not become safe"
        session = await signin.sign_in(
            own.link, login=login, passphrase=faulty_lab.passphrase(login), user_data=own.user_data
        )
        assert not await submit.unfinished(session)
        (item,) = [one for one in await session.outbox() if one.manifest is not None][-1:]
        await exactly_one(faulty_lab, session, assignment, item, path)
        session.sign_out()

    asyncio.run(run())

"""Kills at ten points of a submission's way: of the leader, a follower, the student's node, and the app.

After each, exactly one submission is there, its file is the one handed in, and its receipt is true.
"""

import asyncio
import json
import os
import random
import signal
from pathlib import Path

import pytest

from lms_desktop.client import signin
from lms_desktop.client.drafts import Drafts
from lms_desktop.client.work import submit
from lms_desktop.demo.school import STUDENTS, wait_for_voters
from lms_desktop.demo.seats import Seat
from lms_desktop.processes import child_environment
from tests.client import pdfs
from tests.client.pdfs import grow_pdf
from tests.e2e.app_that_hands_in import COMMAND, QUICKLY
from tests.e2e.lab import Classroom, eventually, exactly_one, new_assignment
from tests.e2e.node_that_kills import ORDER

SEED = 20_260_102
CHUNKS = 6

POINTS_OF_A_KEEPER = ("keep-before-ticket", "keep-after-ticket")
POINTS_ON_THE_WAY = (
    "chunk-stored",
    "all-chunks-stored",
    "outbox-before-fsync",
    "outbox-after-fsync",
    *POINTS_OF_A_KEEPER,
    "before-proposal",
    "after-proposal",
    "before-acknowledgement",
    "before-receipt",
)
VICTIMS = ("leader", "follower", "student", "app")
DEFAULT_TIER = (("after-proposal", "leader"), ("outbox-after-fsync", "student"), ("chunk-stored", "app"))


def _work(folder: Path, seed: int) -> Path:
    extra = random.Random(seed).randbytes((CHUNKS - 1) * 1024 * 1024 + 777)
    return grow_pdf(pdfs.sample(folder), folder / "work.pdf", extra)


async def _roles(lab: Classroom) -> dict[str, Seat]:
    """The machines by their roles at one look. The student's own does not lead: it is killed until another
    does, so that the leader can be another victim."""
    *others, own = lab.school.seats

    async def leading() -> Seat | None:
        leaders = [seat for seat in others if (await seat.status()).role == "leader"]
        return leaders[0] if leaders else None

    await wait_for_voters(lab.school.seats)
    while (leader := await leading()) is None:
        own.kill()
        await eventually(leading)
        await own.restart()
        await wait_for_voters(lab.school.seats)
    return {"leader": leader, "follower": next(seat for seat in others if seat is not leader), "student": own}


class Order:
    """What the node on a seat is told: to kill a process when it passes a point."""

    def __init__(self, seat: Seat, point: str, times: int) -> None:
        self._file = seat.folder / ORDER
        self._when = f"{point} {times}"

    def give(self, victim: int) -> None:
        """Kill this process then."""
        self._file.write_text(f"{self._when} {victim} SIGKILL")

    @property
    def carried_out(self) -> bool:
        """The node came to the point; what died before died of something else."""
        return not self._file.exists()


@pytest.mark.skipif(os.name != "posix", reason="processes are killed with SIGKILL")
@pytest.mark.parametrize(
    ("point", "victim"),
    [
        pytest.param(point, victim, marks=() if (point, victim) in DEFAULT_TIER else pytest.mark.slow)
        for point in POINTS_ON_THE_WAY
        for victim in VICTIMS
    ],
)
def test_a_kill_at_a_point_loses_and_doubles_nothing(
    faulty_lab: Classroom, tmp_path: Path, victim: str, point: str
) -> None:
    seed = SEED + 10 * VICTIMS.index(victim) + POINTS_ON_THE_WAY.index(point)
    times = random.Random(seed).randrange(CHUNKS) if point == "chunk-stored" else 0
    print(f"seed {seed}: the {victim} is killed at {point} after that was passed {times} times")

    async def run() -> None:
        assignment, path = await new_assignment(faulty_lab), _work(tmp_path, seed)
        seats = await _roles(faulty_lab)
        watched = victim if victim in ("leader", "follower") else "follower"
        order = Order(seats[watched if point in POINTS_OF_A_KEEPER else "student"], point, times)
        if victim == "app":
            await _killed_app(faulty_lab, assignment, path, order)
            return
        student = faulty_lab.students[0]
        machine = seats[victim]
        checked = await submit.check(student, assignment=assignment, paths=[path])
        assert machine.pid is not None
        order.give(machine.pid)
        handing_in = asyncio.create_task(submit.submit(student, assignment=assignment, checked=checked))

        async def dead() -> bool:
            return not machine.alive

        await eventually(dead)
        assert order.carried_out
        await machine.restart()
        await exactly_one(faulty_lab, student, assignment, await handing_in, path)

    asyncio.run(run())


async def _killed_app(lab: Classroom, assignment: int, path: Path, order: Order) -> None:
    """Hand in with an app of its own, which is killed; the next sign-in goes on with what it left."""
    own, login = lab.school.seats[-1], STUDENTS[0].login
    passphrase = lab.passphrase(login)
    app = await asyncio.create_subprocess_exec(
        *COMMAND,
        QUICKLY,
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.DEVNULL,
        env=child_environment(),
    )
    order.give(app.pid)
    task = {
        "data": str(own.data),
        "user_data": str(own.user_data),
        "login": login,
        "passphrase": passphrase,
        "assignment": assignment,
        "path": str(path),
    }
    await app.communicate(json.dumps(task).encode() + os.linesep.encode())
    assert app.returncode == -signal.SIGKILL, "the app ended before it was killed"
    assert order.carried_out
    session = await signin.sign_in(own.link, login=login, passphrase=passphrase, user_data=own.user_data)
    left = await submit.unfinished(session)
    if left:
        item = await submit.resume(session, unfinished=left[0])
    else:
        handed_in = [item for item in await session.outbox() if item.manifest is not None]
        item = max(handed_in, key=lambda item: item.queued_ms)
    await exactly_one(lab, session, assignment, item, path)
    assert not await submit.unfinished(session)
    session.sign_out()


def test_an_app_that_dies_right_after_the_hand_in_was_saved_does_not_hand_in_twice(
    lab: Classroom, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def run() -> None:
        student = lab.students[0]
        assignment = await new_assignment(lab)
        path = pdfs.sample(tmp_path)
        checked = await submit.check(student, assignment=assignment, paths=[path])
        with monkeypatch.context() as dying:
            dying.setattr(Drafts, "forget", lambda drafts, name: None)
            item = await submit.submit(student, assignment=assignment, checked=checked)
        assert list(student.drafts.names("submit/"))
        assert not await submit.unfinished(student), "it is in the outbox: nothing to go on with"
        twice = submit.Unfinished(assignment, "", "", checked.files, item.lane, 0)
        assert (await submit.resume(student, unfinished=twice)).key == item.key
        await exactly_one(lab, student, assignment, item, path)

    asyncio.run(run())

"""A grade that is being typed survives the death of the app: it lies sealed on the disk at each key."""

import asyncio
import os
import subprocess
import sys
from pathlib import Path

from lms_desktop.client import signin
from lms_desktop.client.grading import grading
from lms_desktop.client.session import Session
from lms_desktop.demo.school import INSTRUCTOR
from lms_desktop.processes import child_environment
from tests.client import pdfs
from tests.e2e.lab import WAIT_S, Classroom, eventually, hand_in, new_assignment


def test_what_was_typed_is_there_after_the_app_was_killed(room: Classroom, tmp_path: Path) -> None:
    asyncio.run(_run(room, tmp_path))


async def _run(room: Classroom, folder: Path) -> None:
    assignment = await new_assignment(room)
    await hand_in(room.students[0], assignment, pdfs.sample(folder))
    await eventually(lambda: _row(room.instructor, assignment))
    passphrase = room.passphrase(INSTRUCTOR.login)
    seat = room.school.seats[0]
    told = (INSTRUCTOR.login, passphrase, str(assignment), "13.5", "half a thought")
    app = await asyncio.to_thread(_start, seat.data, seat.user_data, "\n".join(told))
    with app:
        try:
            assert app.stdout is not None
            said = await asyncio.wait_for(asyncio.to_thread(app.stdout.readline), WAIT_S)
            assert said.strip() == "typed"
        finally:
            app.kill()

    seen = await _row(room.instructor, assignment)
    assert seen is not None
    assert seen.written is None, "the class had nothing of it"
    again = await signin.sign_in(
        seat.link, login=INSTRUCTOR.login, passphrase=passphrase, user_data=seat.user_data
    )
    row = await _row(again, assignment)
    assert row is not None
    assert row.unsaved
    assert row.value is not None
    assert (row.value.points, row.value.feedback) == (1350, "half a thought")
    drafts = [path.read_bytes() for path in seat.user_data.rglob("*.draft")]
    assert drafts
    assert not any(b"half a thought" in draft for draft in drafts), "sealed on the disk"


async def _row(session: Session, assignment: int) -> grading.StudentRow | None:
    room = await grading.grading_room(session, assignment=assignment)
    return next((row for row in room.rows if row.counting is not None), None)


def _start(data: Path, user_data: Path, told: str) -> "subprocess.Popen[str]":
    environment = {
        **child_environment(),
        "QT_QPA_PLATFORM": os.environ.get("QT_QPA_PLATFORM", "offscreen"),
        "LMS_DESKTOP_USER_DATA": str(user_data),
    }
    app = subprocess.Popen(
        [sys.executable, "-m", "tests.e2e.app_that_grades", "--data", str(data), "--attach"],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        env=environment,
        text=True,
    )
    assert app.stdin is not None
    app.stdin.write(told)
    app.stdin.close()
    return app

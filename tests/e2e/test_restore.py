"""The restore drill: every machine of the school is gone, and it comes back from a backup with all in it."""

import asyncio
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from lms_desktop.client import signin
from lms_desktop.client.courses import course
from lms_desktop.client.errors import BadInput, NodeRefused, SignInFailed
from lms_desktop.client.grading import gradebook, grading
from lms_desktop.client.machines import backup, machines, setup
from lms_desktop.client.machines import restore as restoring
from lms_desktop.client.machines.setup import Stage
from lms_desktop.client.session import Session
from lms_desktop.client.work import submit
from lms_desktop.client.work.assignment import assignment_page
from lms_desktop.client.work.receipts import receipt, receipt_pdf
from lms_desktop.demo.school import DemoSchool, wait_for_voters
from lms_desktop.demo.seats import Seat, make_seats
from lms_desktop.protocol.local import BackupMade, ItemState
from lms_desktop.school.courses import Course
from lms_desktop.school.materials import Material
from tests.client import pdfs
from tests.e2e.kit import recovery_key
from tests.e2e.lab import (
    POINTS,
    Classroom,
    eventually,
    hand_in,
    new_assignment,
    only_file,
    open_classroom,
)

pytestmark = pytest.mark.slow


async def back_up(session: Session, folder: Path) -> BackupMade:
    """Set the folder, make a backup by the administrator's order, and wait until it is verified."""
    await backup.set_backup(session, folder=str(folder), hour=2, keep=3)
    before = (await backup.backup_state(session)).made
    await backup.backup_now(session)

    async def made() -> BackupMade | None:
        state = await backup.backup_state(session)
        assert not state.words, state.words
        return state.made if state.running is None and state.made != before else None

    return await eventually(made)


async def bring_back(
    seat: Seat, folder: Path, key: str, passphrase: str, login: str = "ines"
) -> restoring.Restored:
    newest, *_ = await restoring.backups_in(folder)
    return await restoring.restore(
        seat.link,
        backup=newest.path,
        recovery_key=key,
        login=login,
        passphrase=passphrase,
        progress=lambda done, total: None,
    )


def verify(receipt_file: Path, seat: Seat) -> str:
    """What `lms-desktop verify` says on that machine."""
    done = subprocess.run(
        [sys.executable, "-m", "lms_desktop", "verify", str(receipt_file), "--data", str(seat.data)],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


async def hand_in_for_receipt(student: Session, assignment: int, file: Path, *, safe: bool) -> Path:
    """Hand a file in; returns the receipt, saved beside it."""
    await hand_in(student, assignment, file, until=ItemState.SAFE if safe else ItemState.ACCEPTED)
    page = await assignment_page(student, assignment=assignment)
    given = await receipt(student, version=page.versions[0], safe=safe)
    saved = file.with_suffix(".receipt.pdf")
    saved.write_bytes(await receipt_pdf(student, receipt=given))
    return saved


async def grade_and_release(room: Classroom, assignment: int, points: int) -> None:
    opened = await grading.grading_room(room.instructor, assignment=assignment)
    await grading.save_draft(
        room.instructor, assignment=assignment, row=opened.rows[0], points=points, feedback="Well argued."
    )
    preview = await grading.release_preview(room.instructor, assignment=assignment)
    await grading.release(room.instructor, preview=preview)


def test_a_machine_of_the_time_before_is_told_and_joins_again(tmp_path: Path) -> None:
    """The old machine runs on while the school is restored elsewhere: two epochs, apart until IT decides."""
    school = DemoSchool(tmp_path / "lab", ("A",))
    (d,) = make_seats(tmp_path / "new", ("D",))
    share = tmp_path / "share"
    share.mkdir()

    async def run() -> None:
        admin = await school.found()
        (a,) = school.seats
        await back_up(admin, share)
        await machines.set_gpu_host(admin, machine=2, on=False)  # work that the backup does not have
        old = await a.status()
        d.start()
        await d.ready()
        passphrase = school.people[0].passphrase
        await bring_back(d, share, recovery_key(school.folder / "recovery-kit.pdf"), passphrase)
        await wait_for_voters((d,))

        async def told() -> bool:
            return "was restored from a backup" in (await a.status()).alarm

        await eventually(told)
        assert (await a.status()).applied >= old.applied, "what it has stays"
        a.stop()
        await a.restart()
        await eventually(told)
        boss = await signin.sign_in(d.link, login="ines", passphrase=passphrase, user_data=d.user_data)
        file = await machines.make_provisioning(boss, destination=tmp_path / "again.json")
        with pytest.raises(NodeRefused, match="data folder"):  # any program of this computer can ask so
            await setup.join_school(a.link, provisioning=file)
        assert not list(a.data.glob("before-*"))
        joined = await asyncio.to_thread(admin_verb, "join", str(file), "--data", str(a.data))
        assert "kept" in joined

        async def agree() -> bool:
            return (await a.status()).digest == (await d.status()).digest

        await eventually(agree)
        aside = next(a.data.glob("before-*"))
        assert {"ledger.db", "machine.key", "school.json"} <= {path.name for path in aside.iterdir()}
        rows = (await machines.machines_page(boss)).machines
        assert sorted(row.role for row in rows if row.name == "A") == ["learner", "removed"]

    try:
        asyncio.run(run())
    finally:
        school.close()
        d.close()


def admin_verb(*words: str) -> str:
    """What `lms-desktop admin` prints; it must succeed."""
    done = subprocess.run(
        [sys.executable, "-m", "lms_desktop", "admin", *words], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_all_machines_gone_the_school_back_receipts_true(tmp_path: Path) -> None:
    school = DemoSchool(tmp_path / "lab", ("A", "B", "C"))
    new = make_seats(tmp_path / "new", ("D", "E"))
    share = tmp_path / "share"
    share.mkdir()

    async def run() -> None:
        room = await open_classroom(school)
        student, admin = room.students[0], room.admin
        works = {}
        second = await course.create_course(room.instructor, Course("Testing more", "T-2", ""))
        await course.enrol(room.instructor, course=second.made, students=(student.person.number,))
        await course.add_material(
            room.instructor,
            course=second.made,
            content=Material("Reader"),
            paths=[pdfs.sample(tmp_path, "reader.pdf")],
        )
        for number in (1, 2):
            if number == 2:
                room.course = second.made
                room.assignment = await new_assignment(room)
            file = pdfs.unlike_any_other(tmp_path, f"work{number}.pdf", number)
            saved = await hand_in_for_receipt(student, room.assignment, file, safe=True)
            works[room.assignment] = file, saved
        await grade_and_release(room, room.assignment, POINTS - 100)

        made = await back_up(admin, share)
        assert (made.covers.courses, made.covers.submissions, made.covers.missing) == (2, 2, 0)
        again = await back_up(admin, share)
        assert again.new_bytes < made.new_bytes / 4, "files that are there already are not written again"

        passphrases = {login: room.passphrase(login) for login in ("ines", "omar", "mia")}
        key = recovery_key(school.folder / "recovery-kit.pdf")
        school.close()
        shutil.rmtree(school.folder)

        d, e = new
        d.start()
        await d.ready()
        with pytest.raises(BadInput, match="mistyped"):
            await bring_back(d, share, key[:-1] + ("0" if key[-1] != "0" else "1"), passphrases["ines"])
        with pytest.raises(SignInFailed, match="passphrase"):
            await bring_back(d, share, key, "four quite wrong words")
        with pytest.raises(SignInFailed, match="administrator"):
            await bring_back(d, share, key, passphrases["mia"], login="mia")
        assert (await setup.stage(d.link)).stage is Stage.NO_SCHOOL, "a restore that failed leaves nothing"

        restored = await bring_back(d, share, key, passphrases["ines"])
        assert (restored.epoch, restored.covers.submissions) == (2, 2)
        with pytest.raises(NodeRefused, match="school already"):
            await bring_back(d, share, key, passphrases["ines"])
        await wait_for_voters((d,))

        for assignment, (file, saved) in works.items():
            here = await signin.sign_in(
                d.link, login="mia", passphrase=passphrases["mia"], user_data=d.user_data
            )
            page = await assignment_page(here, assignment=assignment)
            data = await only_file(await submit.open_version(here, version=page.versions[0]))
            assert data == file.read_bytes()
            assert "epoch 1" in verify(saved, d)
        lines = await gradebook.my_grades(here)
        assert [line.content.points for line in lines if line.content.points is not None] == [POINTS - 100]

        boss = await signin.sign_in(
            d.link, login="ines", passphrase=passphrases["ines"], user_data=d.user_data
        )
        page_of_machines = await machines.machines_page(boss)
        assert sorted((row.name, row.role) for row in page_of_machines.machines) == [
            ("A", "removed"),
            ("B", "removed"),
            ("C", "removed"),
            ("D", "leader"),
        ]
        provisioning = await machines.make_provisioning(boss, destination=tmp_path / "again.json")
        e.start()
        await e.ready()
        await setup.join_school(e.link, provisioning=provisioning)

        room.instructor = await signin.sign_in(
            e.link, login="omar", passphrase=passphrases["omar"], user_data=e.user_data
        )
        opened = await grading.grading_room(room.instructor, assignment=room.assignment)
        work = await grading.open_work(room.instructor, version=opened.rows[0].versions[0])
        assert await only_file(work) == works[room.assignment][0].read_bytes(), (
            "staff open it on a machine that joined"
        )

        room.students = [here]
        later = await new_assignment(room)
        file = pdfs.unlike_any_other(tmp_path, "work3.pdf", 3)
        saved = await hand_in_for_receipt(here, later, file, safe=False)
        assert "epoch 2" in verify(saved, e)

        async def agree() -> bool:
            return (await d.status()).digest == (await e.status()).digest

        await eventually(agree)

    try:
        asyncio.run(run())
    finally:
        school.close()
        for seat in new:
            seat.close()

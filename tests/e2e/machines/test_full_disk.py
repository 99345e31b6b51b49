"""On a small or full disk, work continues or fails with a clear error, and nothing is lost."""

import asyncio
import hashlib
import os
import random
import shutil
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, closing
from pathlib import Path

import pytest

from lms_desktop.cli import admin
from lms_desktop.client.courses import course
from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.machines import machines
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.session import Session
from lms_desktop.client.submissions import submit
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.nodes import DemoNode, create_demo_nodes
from lms_desktop.demo.school import DemoSchool
from lms_desktop.node.blobs.store import DEFAULT_RESERVE_BYTES, ESSENTIAL_RESERVE_SHARE
from lms_desktop.protocol.local import ActivateCourses, CatchUp, ItemState
from lms_desktop.school.courses.materials import Material
from tests.client import pdfs
from tests.client.pdfs import grow_pdf
from tests.e2e.lab import (
    ONE_NODE,
    Classroom,
    copy_classroom,
    create_classroom,
    has_blob,
    read_single_file,
    sha256_of,
    sign_in,
    submit_file,
)
from tests.support.async_tests import async_test
from tests.support.courses.course_items import add_material
from tests.support.polling import eventually
from tests.support.quizzes.exams import open_exam, write_essay
from tests.support.templates import Templates

RESERVED_BYTES = int(DEFAULT_RESERVE_BYTES * ESSENTIAL_RESERVE_SHARE)
FREE_BYTES = 12_000_000
FILE_BYTES = 16_000_000


def _mount(folder: Path, size: int, *, remount: bool = False) -> bool:
    options = f"{'remount,' if remount else ''}size={size}"
    command = ["mount", "-t", "tmpfs", "-o", options, "tmpfs", str(folder)]
    return subprocess.run(command, check=False).returncode == 0


@pytest.fixture
def small_disk(tmp_path: Path) -> Iterator[Path]:
    """A real file system with space for the reserve plus part of the file."""
    folder = tmp_path / "disk"
    folder.mkdir()
    if sys.platform != "linux" or os.geteuid() != 0 or not _mount(folder, RESERVED_BYTES + FREE_BYTES):
        pytest.skip("needs root on Linux to mount a small disk")
    yield folder
    subprocess.run(["umount", str(folder)], check=True)


@pytest.fixture
def classroom(small_disk: Path) -> Iterator[Classroom]:
    """A one-node classroom with all its data on the small disk."""
    school = DemoSchool(small_disk, ("A",))
    try:
        yield asyncio.run(create_classroom(school))
    finally:
        school.close()


@async_test
async def test_a_disk_that_fills_up_while_uploading_loses_nothing(
    classroom: Classroom, small_disk: Path, tmp_path: Path
) -> None:
    (student,) = classroom.students
    path = grow_pdf(pdfs.sample(tmp_path), tmp_path / "large.pdf", random.Random(1).randbytes(FILE_BYTES))
    prepared = await submit.prepare_submission(student, assignment=classroom.assignment, paths=[path])
    steps: list[submit.SubmissionProgress] = []
    with pytest.raises(NodeRequestError, match="disk") as caught:
        await submit.submit_files(
            student, assignment=classroom.assignment, prepared=prepared, on_progress=steps.append
        )
    assert caught.value.code == "disk_full"
    assert "Free up" in str(caught.value)
    assert steps, "the disk was full before the upload began"
    page = await load_assignment_details(student, assignment=classroom.assignment)
    assert not page.versions
    assert not page.pending

    assert _mount(small_disk, RESERVED_BYTES + 4 * FILE_BYTES, remount=True)
    (upload,) = await submit.list_pending_uploads(student)
    item = await submit.resume_upload(student, upload=upload)
    item = await submit.wait_for_submission(student, item=item, until=ItemState.ACCEPTED)
    assert item.state in (ItemState.ACCEPTED, ItemState.DURABLE)
    (version,) = (await load_assignment_details(student, assignment=classroom.assignment)).versions
    content = await read_single_file(await submit.open_own_submission(student, version=version))
    assert hashlib.sha256(content).digest() == sha256_of(path)
    assert not await submit.list_pending_uploads(student)


@async_test
async def test_node_starts_after_a_power_cut_on_a_full_disk_without_its_index(
    classroom: Classroom, small_disk: Path, tmp_path: Path
) -> None:
    (node,), (student,) = classroom.school.nodes, classroom.students
    (path := tmp_path / "work.bin").write_bytes(os.urandom(1_050_000))
    await submit_file(student, classroom.assignment, path)
    node.kill()
    for index in node.data.glob("blobs/index.db*"):
        index.unlink()
    assert _mount(small_disk, shutil.disk_usage(small_disk).used, remount=True)
    await node.restart()
    (version,) = (await load_assignment_details(student, assignment=classroom.assignment)).versions
    assert (
        await read_single_file(await submit.open_own_submission(student, version=version))
        == path.read_bytes()
    )


@pytest.fixture
def lab(templates: Templates) -> Iterator[Classroom]:
    with copy_classroom(templates, ONE_NODE) as classroom:
        yield classroom


@asynccontextmanager
async def guest_on(disk: Path, lab: Classroom) -> AsyncIterator[tuple[DemoNode, Session]]:
    with closing(create_demo_nodes(disk, ("G",))[0]) as guest:

        async def has_joined() -> bool:
            return (await guest.status()).quorum

        guest.data.mkdir(parents=True)
        await machines.create_provisioning_file(
            lab.admin, destination=guest.data / PROVISIONING_FILE, guests=True
        )
        await guest.restart()
        await eventually(has_joined)
        await guest.link.call(CatchUp())
        yield guest, await sign_in(lab.school, lab.students[0].person.username, guest)


@async_test
async def test_cache_gives_way_and_work_continues_when_the_disk_fills(
    lab: Classroom, small_disk: Path, tmp_path: Path
) -> None:
    assert _mount(small_disk, 600_000_000, remount=True)
    (path := tmp_path / "clip.bin").write_bytes(os.urandom(3_000_000))
    sent = await add_material(lab.instructor, course=lab.course, content=Material("Clip"), paths=[path])
    files = (await course.get_material(lab.instructor, sent.record_id)).content.files
    assert files is not None
    async with guest_on(small_disk, lab) as (guest, student):
        assert "almost full on G" in await eventually(lambda: machines.load_space_warning(lab.admin))
        assert not has_blob(guest, files.manifest)
        await guest.link.call(ActivateCourses((lab.course,)))
        await eventually(lambda: has_blob(guest, files.manifest))

        assert _mount(small_disk, 450_000_000, remount=True)
        await eventually(lambda: not has_blob(guest, files.manifest))
        stored = await course.open_material(student, material=sent.record_id)
        assert await read_single_file(stored) == path.read_bytes()
        assert (await submit_file(student, lab.assignment, path)).state is ItemState.ACCEPTED

        assert _mount(small_disk, 50_000_000, remount=True)
        quiz = await open_exam(lab.instructor, lab.course, [student])
        attempt = await start_attempt(student, quiz.assignment)
        write_essay(attempt, "Because the axis is tilted.")
        await student.wait_for_outcome(await attempt.submit(), "")


def test_stopped_computer_with_a_full_disk_is_backed_up(
    classroom: Classroom, small_disk: Path, tmp_path: Path
) -> None:
    asyncio.run(submit_file(classroom.students[0], classroom.assignment, pdfs.sample(tmp_path)))
    (only,) = classroom.school.nodes
    only.stop()
    assert _mount(small_disk, shutil.disk_usage(small_disk).used, remount=True)
    assert shutil.disk_usage(small_disk).free == 0
    assert admin.main(["backup", str(tmp_path), "--data", str(only.data)]) == 0

"""A full disk during an upload gives a clear error, and the submission can be resumed exactly once."""

import asyncio
import hashlib
import os
import random
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.submissions import submit
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.demo.school import DemoSchool
from lms_desktop.node.blobs.store import DEFAULT_RESERVE_BYTES, ESSENTIAL_RESERVE_SHARE
from lms_desktop.protocol.local import ItemState
from tests.client import pdfs
from tests.client.pdfs import grow_pdf
from tests.e2e.lab import Classroom, create_classroom, read_single_file, sha256_of

RESERVED_BYTES = int(DEFAULT_RESERVE_BYTES * ESSENTIAL_RESERVE_SHARE)
FREE_BYTES = 16_000_000
FILE_BYTES = 2 * FREE_BYTES


def _mount(folder: Path, size: int, *, remount: bool = False) -> bool:
    options = f"{'remount,' if remount else ''}size={size}"
    command = ["mount", "-t", "tmpfs", "-o", options, "tmpfs", str(folder)]
    return subprocess.run(command, check=False).returncode == 0


@pytest.fixture
def small_disk(tmp_path: Path) -> Iterator[Path]:
    """A real file system with space for the reserve plus half of the file."""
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


def test_a_disk_that_fills_up_while_uploading_loses_nothing(
    classroom: Classroom, small_disk: Path, tmp_path: Path
) -> None:
    async def run() -> None:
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

    asyncio.run(run())

"""A guest prefetches only its user's current course files, and fetches the others when they are opened."""

from contextlib import closing
from pathlib import Path

import pytest

from lms_desktop.client.courses import course
from lms_desktop.client.errors import NodeRequestError
from lms_desktop.client.machines import machines
from lms_desktop.client.machines.setup import get_setup_status
from lms_desktop.client.submissions.receipts import fetch_raw_receipt
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.protocol.local import ActivateCourses, FetchChunk, FetchManifest
from lms_desktop.school.courses.materials import Material, MaterialArchive
from lms_desktop.school.submissions.submissions import list_student_submissions
from lms_desktop.trust.manifest import Manifest
from tests.e2e.lab import has_blob, read_single_file, sign_in, submit_file, temporary_classroom
from tests.support.async_tests import async_test
from tests.support.courses.course_items import add_material
from tests.support.polling import eventually


@pytest.mark.slow
@async_test
async def test_guest_prefetches_only_current_files_of_its_user(tmp_path: Path) -> None:
    async with temporary_classroom(tmp_path, ("A",)) as lab:
        manifests, path = [], tmp_path / "notes.txt"
        for week in range(3):
            path.write_text(f"Week {week}")
            sent = await add_material(
                lab.instructor, course=lab.course, content=Material(f"Week {week}"), paths=[path]
            )
            files = (await course.get_material(lab.instructor, sent.record_id)).content.files
            assert files is not None
            manifests.append(files.manifest)
        await lab.instructor.send(MaterialArchive(sent.record_id, True), label="Archive")
        *current, archived = manifests
        with closing(create_demo_nodes(tmp_path, ("G",))[0]) as guest:
            guest.data.mkdir(parents=True)
            await machines.create_provisioning_file(
                lab.admin, destination=guest.data / PROVISIONING_FILE, guests=True
            )

            async def is_synced(*expected: bytes) -> bool:
                has_files = all(has_blob(guest, manifest) for manifest in expected)
                return (
                    has_files and (status := await guest.status()).quorum and status.catch_up_percent is None
                )

            await guest.restart()
            await eventually(is_synced)
            assert not any(has_blob(guest, manifest) for manifest in current)
            await guest.link.call(ActivateCourses((lab.course,)))
            await eventually(lambda: is_synced(*current))
            assert not has_blob(guest, archived)
            (chunk,) = Manifest.decode(await guest.link.call(FetchManifest(archived))).hashes
            assert await guest.link.call(FetchChunk(chunk)) == path.read_bytes()


@pytest.mark.slow
@async_test
async def test_guests_without_storage_nodes_explain_what_is_missing(tmp_path: Path) -> None:
    async with temporary_classroom(tmp_path, ("A",)) as lab:
        path = tmp_path / "notes.txt"
        path.write_text("Notes")
        sent = await add_material(lab.instructor, course=lab.course, content=Material("Notes"), paths=[path])
        files = (await course.get_material(lab.instructor, sent.record_id)).content.files
        assert files is not None
        await submit_file(lab.students[0], lab.assignment, path)
        guest, late = create_demo_nodes(tmp_path, ("G", "H"))
        with closing(guest), closing(late):
            for node in (guest, late):
                node.data.mkdir(parents=True)
                await machines.create_provisioning_file(
                    lab.admin, destination=node.data / PROVISIONING_FILE, guests=True
                )

            async def is_ready(*, quorum: bool) -> bool:
                return has_blob(guest, files.manifest) and (await guest.status()).quorum == quorum

            async def has_joined() -> bool:
                return (await guest.status()).quorum

            async def join_problem() -> str:
                return (await get_setup_status(late.link)).message

            await guest.restart()
            await eventually(has_joined)
            await guest.link.call(ActivateCourses((lab.course,)))
            await eventually(lambda: is_ready(quorum=True))
            lab.school.node("A").kill()
            await late.restart()
            student = await sign_in(lab.school, lab.students[0].person.username, guest)
            await eventually(lambda: is_ready(quorum=False))
            stored = await course.open_material(student, material=sent.record_id)
            assert await read_single_file(stored) == b"Notes"
            assert not await student.pending()
            (row,) = await student.query(list_student_submissions, student.person.number, ())
            with pytest.raises(NodeRequestError, match="receipt cannot be downloaded"):
                await fetch_raw_receipt(student, row)
            assert "Turn on the storage computers" in await eventually(join_problem)

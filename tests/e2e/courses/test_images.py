"""Images in course content are secret until published, and outlive copies, key resets and backups."""

import asyncio
import sqlite3
from contextlib import closing
from io import BytesIO
from pathlib import Path

import pytest
from PIL import ExifTags, Image

from lms_desktop.client.audit.erasure import erase, find_personal_content
from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.images import read_image, store_image
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.people import people
from lms_desktop.client.signin import signin
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.school.courses.images import list_image_uploads
from lms_desktop.school.courses.materials import Material, current_file_sizes
from lms_desktop.text.markdown import read_image_url
from tests.e2e.lab import Classroom, has_blob
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.async_tests import async_test
from tests.support.files.images import png
from tests.support.machines.disk_scan import find_secrets, samples
from tests.support.polling import eventually
from tests.support.recovery.backups import back_up, restore_school


@async_test
async def test_image_is_secret_in_a_draft_prefetched_once_published_and_erasable(
    classroom: Classroom,
) -> None:
    staff, course, node = classroom.instructor, classroom.course, classroom.school.nodes[0]

    def prefetched() -> set[bytes]:
        with closing(sqlite3.connect(node.data / "ledger.db")) as db:
            return set(current_file_sizes(db, [course]))

    url = await store_image(staff, course, png())
    manifest, key = read_image_url(url)
    assert await store_image(staff, course, png()) == url
    assert len(await staff.query(list_image_uploads, manifest)) == 1
    await drafts.save_draft(staff, course=course, content=Material("Leaf", text=f"![]({url})"))
    (draft,) = await drafts.list_drafts(staff, course=course)
    secrets = {"key": key, "url": url.encode(), **samples("image", png())}
    assert find_secrets(classroom.school.folder, secrets) == set()
    assert manifest not in prefetched()

    await drafts.publish(staff, course=course, content=draft.content, draft=draft)
    assert await drafts.list_drafts(staff, course=course) == ()
    assert manifest in prefetched()
    assert await read_image(classroom.students[0], url) == png()

    (account,) = (row for row in await people.list_accounts(classroom.admin) if row.username == "omar")
    reset = await classroom.school.first_sign_in(node, await people.reinvite(classroom.admin, person=account))
    assert await read_image(reset, url) == png()

    content = await find_personal_content(classroom.admin, person=account.person)
    await erase(classroom.admin, entries=content.published, reason="Asked")
    await eventually(lambda: asyncio.to_thread(lambda: not has_blob(node, manifest)))


@async_test
async def test_large_photograph_is_scaled_down_upright_and_without_metadata(classroom: Classroom) -> None:
    exif, staff = Image.Exif(), classroom.instructor
    exif[ExifTags.Base.Orientation], exif[ExifTags.Base.Artist] = 6, "Omar at home"
    Image.new("L", (10_000, 5_000)).save(photo := BytesIO(), "JPEG", exif=exif, comment="Omar at home")

    stored = await read_image(staff, await store_image(staff, classroom.course, photo.getvalue()))
    assert Image.open(BytesIO(stored)).size == (1_118, 2_236)
    assert b"Omar" not in stored
    for damaged in (b"", png()[:200], b"%PDF-1.7"):
        with pytest.raises(InvalidInputError, match="unsupported format"):
            await store_image(staff, classroom.course, damaged)
    for drawing in (b"<svg", b'<svg viewBox="0 0 9 9"><image href="photo.png"/></svg>'):
        with pytest.raises(InvalidInputError, match="needs other files"):
            await store_image(staff, classroom.course, drawing)


@async_test
async def test_unpublished_image_is_restored_from_a_backup(classroom: Classroom, tmp_path: Path) -> None:
    (share := tmp_path / "share").mkdir()
    (machine,) = create_demo_nodes(tmp_path / "new", ("N",))
    try:
        url = await store_image(classroom.instructor, classroom.course, png())
        await back_up(classroom.admin, share)
        backup = next(share.glob("*/*.list"))
        await machine.restart()
        await restore_school(
            machine.link,
            backup=backup,
            recovery_key=read_recovery_key(classroom.school.folder / "recovery-kit.pdf"),
            username="ines",
            passphrase=classroom.passphrase("ines"),
        )
        omar = await signin.sign_in(
            machine.link,
            username="omar",
            passphrase=classroom.passphrase("omar"),
            user_data=machine.user_data,
        )
        assert await read_image(omar, url) == png()
    finally:
        machine.close()

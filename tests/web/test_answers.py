"""A typed answer follows a student between school and home, and is submitted together with their photos."""

import asyncio
import io
from pathlib import Path

import pypdfium2
import pytest
from PIL import Image
from playwright.async_api import expect

from lms_desktop.cli import verify
from lms_desktop.client.audit.erasure import erase
from lms_desktop.client.autosaves.latest_values import ValueWriter, put_value
from lms_desktop.client.autosaves.synced_autosaves import encrypt_value
from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.errors import FileWriteError, InvalidInputError
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.home_access.devices import load_devices, revoke_device
from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.submissions.answer_autosaves import DIVIDER, TypedAnswer
from lms_desktop.client.workspaces.collecting import CollectableWork, collect_work, preview_collection
from lms_desktop.school.courses.assignments import SubmissionType
from lms_desktop.trust.receipts import FileReceipt
from lms_desktop.web.uploads import ChosenFile
from tests.e2e.lab import Classroom
from tests.gateway.caddy import run_caddy
from tests.gateway.support import GatewayProcess, enable_gateway
from tests.support.async_tests import async_test
from tests.support.courses.discussions import reset_passphrase
from tests.support.polling import eventually
from tests.web.chromium import open_phone, see, tap
from tests.web.phone import paired_phone
from tests.web.photos import camera_photo, plain_photo
from tests.web.sample_content import add_essay
from tests.web.school_work import at_school, read_version
from tests.web.tab import Tab, go_offline


async def add_work(classroom: Classroom) -> int:
    return await add_essay(classroom, kind=SubmissionType.TEXT_AND_FILES)


async def collectable(classroom: Classroom, work: int) -> CollectableWork:
    grading_list = await load_grading_list(classroom.instructor, assignment=work)
    rows = [row for row in grading_list.rows if row.student == classroom.students[0].person.number]
    (found,) = await preview_collection(classroom.instructor, grading_list, rows)
    return found


async def wait_until_collectable(classroom: Classroom, work: int, text: str) -> None:
    async def is_there() -> bool:
        return (await collectable(classroom, work)).typed == text.encode()

    await eventually(is_there, f"staff can collect {text!r}")


@async_test
async def test_an_answer_from_school_is_continued_on_a_phone_and_submitted_with_photos(
    classroom: Classroom, site: Path, tmp_path: Path
) -> None:
    student = classroom.students[0]
    data = classroom.school.nodes[0].data
    work = await add_work(classroom)
    await at_school(student, work, "Coral is an animal.")
    with GatewayProcess(data, site) as gateway, run_caddy(tmp_path, gateway.port) as proxy:
        await enable_gateway(classroom.admin, proxy.url)
        async with open_phone(tmp_path / "profile") as phone:
            page = await phone.new_page()
            await page.goto((await offer_pairing(student, label="Phone")).url)
            await tap(page, "Essay")
            box = page.get_by_label("Your answer")

            async def take_photo(photo: bytes) -> None:
                file = {"name": "image.jpg", "mimeType": "image/jpeg", "buffer": photo}
                await page.get_by_label("Take a photo").set_input_files(file)

            await expect(box).to_have_value("Coral is an animal.")
            await box.press("Control+End")
            await box.press_sequentially(" It builds reefs.")
            await wait_until_collectable(classroom, work, "Coral is an animal. It builds reefs.")
            await see(page, "Saved. You can continue on any computer.")

            text = "Coral is an animal. It builds\u00a0reefs, slowly."
            await at_school(student, work, text)
            await page.evaluate("document.dispatchEvent(new Event('visibilitychange'))")
            await expect(box).to_have_value(text)
            await take_photo(camera_photo("white", (2400, 1800)))
            await take_photo(plain_photo("silver"))
            await see(page, "2 files")
            await page.get_by_label("Comment for your instructor").fill("See page 2")
            await tap(page, "Submit")
            await see(page, "Version 1")
            async with page.expect_download() as download:
                await tap(page, "Download receipt")
            receipt = await (await download.value).path()
            assert (
                await asyncio.to_thread(verify.main, [str(receipt), "--data", str(data)]) == verify.EXIT_VALID
            )
            first, note = await read_version(student, work, 1)
            assert (list(first), note) == (["answer.txt", "image.jpg", "image_02.jpg"], "See page 2")
            assert first["answer.txt"] == text.encode()
            assert [file.name for file in FileReceipt.parse(receipt.read_bytes()).files] == list(first)

            await tap(page, "Edit your last version")
            await expect(box).to_have_value(text)
            await take_photo(plain_photo("teal"))
            await see(page, "3 files")
            await tap(page, "Submit")
            second, note = await read_version(student, work, 2)
            assert (len(second), note) == (4, "See page 2")
            assert first.items() <= second.items()

            await see(page, "Version 2")
            await tap(page, "Edit your last version")
            await see(page, "3 files")
            await tap(page, "One PDF")
            await see(page, "photos.pdf, 3 pages")
            await tap(page, "Submit")
            await see(page, "Version 3")
            await tap(page, "Edit your last version")
            await see(page, "photos.pdf")
            square = io.BytesIO()
            Image.new("RGB", (300, 300)).save(square, "JPEG")
            await take_photo(square.getvalue())
            await see(page, "The images are added after its last page.")
            await tap(page, "Submit")
            last, _note = await read_version(student, work, 4)
            assert list(last) == ["answer.txt", "photos.pdf"]
            is_square = [
                each.get_width() == each.get_height() for each in pypdfium2.PdfDocument(last["photos.pdf"])
            ]
            assert is_square == [False, False, False, True]


@async_test
async def test_keystrokes_that_cross_with_text_from_school_lose_and_repeat_nothing(
    classroom: Classroom,
) -> None:
    work = await add_work(classroom)
    async with paired_phone(classroom) as phone, phone.tab() as app:
        await (tab := Tab(app)).open(f"assignment/{work}")
        await at_school(phone.student, work, "Lab")
        await tab.refresh("resumed")  # merged in the worker, but not shown yet
        for text in ("B", "Bu", "Bus", "Bux"):
            await tab.type(text, refresh=False)
        shown = await tab.refresh("answer")
        assert tab.answer == f"Bux{DIVIDER}Lab"
        assert "several versions" in shown
        await tab.type("Bux")
        await tab.run({"name": "answer.sync", "args": {}})
        assert await at_school(phone.student, work) == "Bux"


@async_test
async def test_two_offline_tabs_and_a_draft_of_0_5_0_all_reach_the_school(classroom: Classroom) -> None:
    work = await add_work(classroom)
    route = f"assignment/{work}"
    async with paired_phone(classroom) as phone:
        async with phone.tab() as one, phone.tab() as two:
            tabs = Tab(one), Tab(two)
            for tab in tabs:
                await tab.open(route)
            await go_offline(phone, one)
            await tabs[0].type("First tab", refresh=False)
            await tabs[1].type("Second tab", refresh=False)
            await one.save_autosave(f"answer/{work}", "Old draft")
        phone.is_online = True
        async with phone.tab():  # She does not even open the assignment.

            async def has_all() -> bool:
                texts = (await collectable(classroom, work)).typed.decode().split(DIVIDER)
                return sorted(texts) == ["First tab", "Old draft", "Second tab"]

            await eventually(has_all)
        assert len([key for key in phone.storage if "answer/" in key]) == 1


@async_test
async def test_reading_an_answer_again_sends_nothing(classroom: Classroom) -> None:
    work = await add_work(classroom)
    await at_school(classroom.students[0], work, "Lab")
    async with paired_phone(classroom) as phone:
        for _visit in range(2):
            async with phone.tab() as app:
                assert "Saved. You can continue" in await (tab := Tab(app)).open(f"assignment/{work}")
                await app.answers.sync_all()
                assert tab.answer == "Lab"
        assert "PutValue" not in phone.sent


@async_test
async def test_a_save_from_before_a_key_reset_is_left_for_the_app_to_free(classroom: Classroom) -> None:
    student = classroom.students[0]
    work = await add_work(classroom)
    await at_school(student, work, "Lab")
    older = await encrypt_value(student, await get_assignment(student, work), TypedAnswer("La"))
    writer = ValueWriter(session=student, topic=TypedAnswer.TYPE, subject=work, ttl_s=3600)
    await put_value(student, (await writer.sign(older)).quarantined())
    async with paired_phone(classroom) as phone, phone.tab() as app:
        await (tab := Tab(app)).open(f"assignment/{work}")
        await tab.type("Lab and home")
        await app.answers.sync_all()
        assert phone.sent.count("PutValue") == 2  # The text, and freeing the app's slot. Neither is refused.


@async_test
async def test_a_full_phone_still_sends_the_text_and_a_sibling_never_gets_it(classroom: Classroom) -> None:
    work = await add_work(classroom)
    route = f"assignment/{work}"
    student, sibling = classroom.students
    async with paired_phone(classroom) as phone, phone.tab() as app:
        await (tab := Tab(app)).open(route)
        phone.storage.is_full = True
        with pytest.raises(FileWriteError):
            await tab.type("Mine")
        await app.answers.sync_all()
        assert await at_school(student, work) == "Mine"

        phone.storage.is_full = False
        await go_offline(phone, app)
        await tab.type("Mine, offline")
        (device,) = await load_devices(student, student.person.number)
        await revoke_device(student, device.public)
        phone.is_online = True
        app.wake()
        await eventually(lambda: app.status.state == "unpaired")
        await app.pair(await phone.link(1))
        await tab.open(route)
        await app.answers.sync_all()
        assert (tab.answer, await at_school(sibling, work)) == ("", "")
        assert not any(b"Mine, offline" in value for value in phone.storage.values())
        assert await app.has_locked_work()


@async_test
async def test_an_attached_file_never_replaces_the_answer_and_collecting_keeps_it(
    classroom: Classroom,
) -> None:
    work = await add_work(classroom)
    async with paired_phone(classroom) as phone:
        async with phone.tab() as app:
            await (tab := Tab(app)).open(f"assignment/{work}")
            with pytest.raises(InvalidInputError, match="Type your answer or add a file"):
                await tab.press("Submit", text=" ")
            await tab.choose(ChosenFile("answer.txt", b"Attached"))
            await tab.type("Typed")
            phone.cut_at = "Submit", phone.sent.count("Submit") + 1  # The school's reply is lost.
            await tab.press("Submit", text="Typed")
            await eventually(lambda: phone.lost)
        phone.is_online = True
        async with phone.tab() as app:
            await eventually(lambda: not phone.has_files())
            files, _note = await read_version(phone.student, work, 1)
            assert files == {"answer (2).txt": b"Attached", "answer.txt": b"Typed"}
            assert await at_school(phone.student, work) == ""

            await at_school(phone.student, work, "Revised")
            assert "Kept from your last version: answer (2).txt" in await Tab(app).open(f"assignment/{work}")
        await collect_work(classroom.instructor, await collectable(classroom, work))
        files, _note = await read_version(phone.student, work, 2)
        assert files == {"answer (2).txt": b"Attached", "answer.txt": b"Revised"}


@async_test
async def test_an_attached_file_keeps_its_name_unless_a_typed_answer_takes_it(classroom: Classroom) -> None:
    work = await add_work(classroom)
    async with paired_phone(classroom) as phone, phone.tab() as app:
        await (tab := Tab(app)).open(f"assignment/{work}")
        await tab.choose(ChosenFile("answer.txt", b"Attached"))
        assert (await tab.press("Submit", text="")).message == ""
        await eventually(lambda: not phone.has_files())
        assert (await read_version(phone.student, work, 1))[0] == {"answer.txt": b"Attached"}
        await tab.open(f"assignment/{work}")
        await tab.press("Edit your last version")
        assert (await app.answers.open(work)).autosave.answer.text == ""
        await tab.press("Submit", text="Typed")
        await eventually(lambda: not phone.has_files())
        files, _note = await read_version(phone.student, work, 2)
        assert files == {"answer (2).txt": b"Attached", "answer.txt": b"Typed"}
        await tab.open(f"assignment/{await add_work(classroom)}")
        await tab.choose(ChosenFile("answer.txt", b"Attached"))
        assert "is sent as answer (2).txt" in (await tab.press("Submit", text="Typed")).message


@async_test
async def test_an_answer_opens_at_home_after_a_key_reset_and_is_gone_after_an_erasure(
    classroom: Classroom,
) -> None:
    work = await add_work(classroom)
    route = f"assignment/{work}"
    await at_school(classroom.students[0], work, "Lab")
    student = await reset_passphrase(classroom, classroom.students[0], classroom.admin)
    classroom.students[0] = student
    await Rewrapper(classroom.instructor).run()
    async with paired_phone(classroom) as phone:
        async with phone.tab() as app:
            await (tab := Tab(app)).open(route)
            assert tab.answer == "Lab"
            await go_offline(phone, app)
            await tab.type("Lab and home")
        await erase(classroom.admin, entries=(), reason="Requested", person=student.person.number)
        phone.is_online = True
        async with phone.tab(await phone.link()) as app:
            await (tab := Tab(app)).open(route)
            await app.answers.sync_all()
            assert (tab.answer, await at_school(student, work)) == ("", "")
        await eventually(lambda: not any(b"Lab and home" in value for value in phone.storage.values()))

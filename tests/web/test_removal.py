"""A removed device shows nothing of its student's, and keeps her unsent work for her alone."""

from pathlib import Path

import pytest
from playwright.async_api import FilePayload, expect

from lms_desktop.client.errors import ClientError, NodeRequestError
from lms_desktop.client.home_access.devices import load_devices, revoke_device
from lms_desktop.client.home_access.gateway_client import remove_device
from lms_desktop.client.home_access.pairing import offer_pairing
from lms_desktop.client.session import Session
from lms_desktop.protocol.gateway import Refusal
from lms_desktop.protocol.local import GetEscrowKey
from lms_desktop.school.courses.assignments import SubmissionType
from lms_desktop.school.home_access.devices import DeviceRevoke
from lms_desktop.school.machines.lifecycle import Void
from tests.e2e.lab import Classroom
from tests.gateway.support import GatewayProcess, enable_gateway
from tests.support.async_tests import async_test
from tests.support.courses.discussions import reset_passphrase
from tests.support.polling import eventually
from tests.web.chromium import find_stored, open_phone, see, tap, wait_for_status, wait_until_cached
from tests.web.phone import ESSAY, MemoryStorage, Phone, paired_phone
from tests.web.sample_content import add_essay

PRIVATE = ("My secret draft", "My working", "working.txt", "Reef question")


async def revoke(student: Session) -> None:
    (device,) = await load_devices(student, student.person.number)
    await revoke_device(student, device.public)


async def wait_until_unlisted(student: Session) -> None:
    async def is_unlisted() -> bool:
        return not await load_devices(student, student.person.number)

    await eventually(is_unlisted)


async def wait_until_refused(phone: Phone) -> None:
    """Wait until the gateway knows that the pairing has ended, without changing the phone's storage."""

    async def is_refused() -> bool:
        async with Phone(phone.home, phone.classroom, MemoryStorage(phone.storage)).tab() as app:
            return app.status.state == "unpaired"

    await eventually(is_refused)


def has_plaintext(phone: Phone) -> bool:
    return any(ESSAY.data in value for value in phone.storage.values())


@async_test
async def test_a_removed_phone_locks_her_work_from_a_thief_and_a_sibling(
    classroom: Classroom, gateway: GatewayProcess, tmp_path: Path
) -> None:
    student, sibling = classroom.students
    essay = await add_essay(classroom, kind=SubmissionType.TEXT_AND_FILES)
    await enable_gateway(classroom.admin, gateway.url)
    async with open_phone(tmp_path / "profile") as phone:
        page = await phone.new_page()

        async def pair(person: Session) -> None:
            await page.get_by_label("Pairing link").fill((await offer_pairing(person, label="Phone")).url)
            await tap(page, "Pair this device")
            await wait_for_status(page, "online")

        async def sign_out() -> None:
            await tap(page, "Account")
            await page.get_by_text("Sign out").click()
            await tap(page, "Remove this device")
            await see(page, "Pair this device")

        async def is_unreadable() -> bool:
            return not await find_stored(page, *PRIVATE)

        await page.goto((await offer_pairing(student, label="Phone")).url)
        await see(page, "Essay")
        await wait_until_cached(page)
        other_tab = await phone.new_page()
        await other_tab.goto(f"{gateway.url}/#/message/{classroom.course}/0")
        await other_tab.get_by_label("Your message").fill("Reef question")
        await page.bring_to_front()
        await tap(page, "Essay")
        await expect(page.get_by_label("Your answer")).to_be_visible()
        await expect(page.locator("#age")).to_be_hidden()
        gateway.kill()
        await page.get_by_label("Your answer").fill("My secret draft")
        await eventually(lambda: find_stored(page, "My secret draft"))
        await tap(page, "To do")
        await see(page, "Saved on this device")
        await see(page, "Your answer")
        await see(page, "Message to the instructor")
        await tap(page, "Essay")
        working = FilePayload(name="working.txt", mimeType="text/plain", buffer=b"My working")
        await page.get_by_label("Add files").set_input_files(working)
        await see(page, "working.txt")

        await revoke(student)
        gateway.start()
        for tab in (page, other_tab):
            await see(tab, "Locked work")
        await other_tab.close()
        await page.reload()
        await see(page, "Locked work")
        await eventually(is_unreadable)
        shown = await page.locator("body").text_content()
        assert [text for text in (*PRIVATE, "Essay") if text in shown] == []

        await pair(sibling)
        await expect(page.get_by_label("Your answer")).to_have_value("")
        await expect(page.locator("#form")).not_to_contain_text("working.txt")
        gateway.kill()
        await wait_for_status(page, "offline")
        await sign_out()
        await see(page, "The school still lists this device")
        gateway.start()
        await page.evaluate("dispatchEvent(new Event('online'))")
        await wait_until_unlisted(sibling)
        await expect(page.locator("#screen")).not_to_contain_text("still lists")
        assert await is_unreadable()

        await pair(student)
        await page.goto(f"{gateway.url}/#/assignment/{essay}")
        await expect(page.get_by_label("Your answer")).to_have_value("My secret draft")
        await see(page, "working.txt")

        await revoke(student)
        await eventually(is_unreadable)
        await page.get_by_text("Delete this work").click()
        await tap(page, "Delete from this device")
        await expect(page.locator("#toast")).to_contain_text("Deleted")
        await expect(page.locator("#screen")).not_to_contain_text("Locked work")
        assert await page.evaluate("import('./storage.js').then((storage) => storage.names(''))") == [
            "device"
        ]
        await expect(page.locator("#toast")).to_be_empty()


@async_test
async def test_locked_work_stays_hidden_offline_and_opens_after_a_passphrase_reset(
    classroom: Classroom,
) -> None:
    async with paired_phone(classroom) as phone:
        await phone.queue_offline(ESSAY)
        classroom.students[0] = await reset_passphrase(classroom, phone.student, classroom.admin)
        await wait_until_refused(phone)
        phone.is_online = False
        async with phone.tab() as app:
            phone.is_online = True  # The link reconnects by itself.
            await eventually(lambda: app.status.state == "unpaired")
        assert not has_plaintext(phone)
        phone.is_online = False
        async with phone.tab() as app:
            assert await app.has_locked_work()
            with pytest.raises(ClientError):
                await app.uploads.list()
        phone.is_online = True
        async with phone.tab(await phone.link()) as app:
            assert await phone.submitted() == [[ESSAY]]
            assert not await app.has_locked_work()


@pytest.mark.parametrize("obstacle", ["full", "0.5.0"])
@async_test
async def test_work_that_cannot_be_encrypted_is_hidden_and_kept(classroom: Classroom, obstacle: str) -> None:
    async with paired_phone(classroom) as phone:
        await phone.queue_offline(ESSAY)
        phone.storage.is_full = obstacle == "full"
        if obstacle == "0.5.0":
            for key in [key for key in phone.storage if "recipients" in key or "revocation" in key]:
                del phone.storage[key]
        await revoke(phone.student)
        await wait_until_refused(phone)
        async with phone.tab() as app:
            assert await app.has_locked_work()
            with pytest.raises(ClientError):
                await app.list_autosaves("")
        phone.storage.is_full = False
        async with phone.tab():
            assert has_plaintext(phone) == (obstacle == "0.5.0")
        async with phone.tab(await phone.link()):
            assert await phone.submitted() == [[ESSAY]]


@async_test
async def test_only_its_student_removes_a_device_or_gets_her_escrow_key(classroom: Classroom) -> None:
    student, classmate = classroom.students
    async with paired_phone(classroom) as phone:
        (device,) = await load_devices(student, student.person.number)
        for signer, author, command in (
            (classmate, classmate, DeviceRevoke(device.public)),
            (classmate, student, DeviceRevoke(device.public)),
            (student, student, Void()),
        ):
            envelope = signer.sign(signer.keys, author.new_command_id(), command)
            with pytest.raises(NodeRequestError):
                await remove_device(phone.home.open_socket, envelope.raw)
        async with phone.tab() as app:
            with pytest.raises(NodeRequestError) as refusal:
                await (await app.session()).link.call(GetEscrowKey(classmate.person.number))
            assert refusal.value.code == Refusal.NOT_ALLOWED

"""Pairing and unsent work, with the page's Python running natively against a real gateway."""

import random
import time

import pytest

from lms_desktop.client.audit.rejections import list_own_rejections
from lms_desktop.client.courses.extensions import close_assignment
from lms_desktop.client.errors import ClientError
from lms_desktop.client.home_access.devices import load_devices, revoke_device
from lms_desktop.client.session import CommandRef
from lms_desktop.gateway.limits import DAY_S, GatewayLimits, Rate
from lms_desktop.protocol.local import ItemState
from lms_desktop.school.submissions.submissions import SubmissionWithdraw
from lms_desktop.web.uploads import ChosenFile, StoredUpload
from lms_desktop.wire import decode
from tests.e2e.lab import Classroom, submit_file
from tests.gateway.support import GatewayProcess, connect_home
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S
from tests.web.phone import ESSAY, SCAN, Phone, failure, paired_phone
from tests.web.tab import Tab


@async_test
async def test_an_upload_continues_with_the_interrupted_chunk(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        phone.cut_at = "PutChunk", 2
        async with phone.tab() as app:
            await app.uploads.add(classroom.assignment, "Essay", [SCAN])
            await eventually(lambda: phone.lost)
            assert len(await app.uploads.list()) == 1
            phone.is_online = True
            assert await phone.submitted() == [[SCAN]]
            assert phone.sent.count("PutChunk") <= 4


@async_test
async def test_a_reopened_tab_sends_only_the_missing_chunks(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        scan = ChosenFile("scan.bin", random.Random(2).randbytes(5 << 20))
        phone.cut_at = "PutChunk", 4
        async with phone.tab() as app:
            await app.uploads.add(classroom.assignment, "Essay", [scan])
            await eventually(lambda: phone.lost)
        phone.is_online = True
        phone.cut_at = None
        phone.sent.clear()
        async with phone.tab():
            assert await phone.submitted() == [[scan]]
        assert phone.sent.count("PutChunk") <= 2


@pytest.mark.parametrize("request_name", ["PutChunk", "Submit"])
@async_test
async def test_work_is_submitted_once_after_a_lost_reply_and_a_closed_tab(
    classroom: Classroom, request_name: str
) -> None:
    async with paired_phone(classroom) as phone:
        phone.cut_at = request_name, 1
        async with phone.tab() as app:
            await app.uploads.add(classroom.assignment, "Essay", [ESSAY, ESSAY])
            await eventually(lambda: phone.lost)
        async with phone.tab() as app:
            assert [upload.title for upload in await app.uploads.list()] == ["Essay"]
        phone.is_online = True
        async with phone.tab() as app, phone.tab():
            assert await phone.submitted() == [[ChosenFile("essay (2).txt", ESSAY.data), ESSAY]]
            assert len(await app.uploads.arrivals(classroom.assignment)) == 1


@async_test
async def test_a_full_device_still_sends_its_work(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        await phone.queue_offline(ESSAY)
        phone.storage.is_full = True
        async with phone.tab():
            assert await phone.submitted() == [[ESSAY]]


@async_test
async def test_old_unsent_work_replaces_newer_work_only_on_request(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        await phone.queue_offline(ESSAY)
        (newer := phone.home.folder / "newer.txt").write_bytes(b"And water.")
        await submit_file(phone.student, classroom.assignment, newer)
        async with phone.tab() as app:
            upload = await failure(app)
            assert "newer version" in upload.error
            await app.uploads.retry(upload.id)
            assert await phone.submitted() == [[ESSAY], [ChosenFile("newer.txt", b"And water.")]]


@async_test
async def test_nothing_is_sent_if_a_file_is_invalid_or_only_chosen(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        files = [ESSAY, ChosenFile("report.pdf", b"%PDF-1.7 cut short")]
        async with phone.tab() as app:
            await app.uploads.add(classroom.assignment, "Essay", files)
            await app.selections.add(classroom.assignment, "Essay", "", SCAN)
            upload = await failure(app)
            assert "incomplete" in upload.error
            assert await app.uploads.files(upload.id) == files
            await app.uploads.retry(upload.id)
            await failure(app)
            await (tab := Tab(app)).wait_for("Your submission was rejected")
            assert tab.root.text.count("incomplete") == 2, "in the notice, and beside the work"
            assert len(await list_own_rejections(phone.student)) == 1
            await app.uploads.add(classroom.assignment, "Essay", [ESSAY])
            assert await phone.submitted() == [[ESSAY]]


@async_test
async def test_a_revoked_device_keeps_unsent_work_for_its_own_student(classroom: Classroom) -> None:
    async def is_sibling_removed() -> bool:
        return not await load_devices(classroom.students[1], classroom.students[1].person.number)

    async with paired_phone(classroom) as phone:
        await phone.queue_offline(ESSAY)
        (device,) = await load_devices(phone.student, phone.student.person.number)
        phone.is_online = False
        async with phone.tab() as app:
            await app.save_autosave("answer", "Mine")
        phone.is_online = True
        await revoke_device(phone.student, device.public)
        async with phone.tab() as app:
            assert app.status.state == "unpaired"
            await app.pair(await phone.link(1))
            assert (await app.uploads.list(), await app.load_autosave("answer")) == ([], "")
            await app.forget()
            await eventually(is_sibling_removed)
            await app.pair(await phone.link())
            assert await app.load_autosave("answer") == "Mine"
            assert await phone.submitted() == [[ESSAY]]


@async_test
async def test_a_link_works_once_and_never_replaces_a_working_pairing(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        link = await phone.link(1)
        async with phone.tab(link) as app:
            assert "already paired" in app.status.message
            assert (await app.session()).person == phone.student.person
        async with Phone(phone.home, classroom).tab(link) as app:
            assert (await app.session()).person == classroom.students[1].person
        async with Phone(phone.home, classroom).tab(link) as app:
            assert app.status.state == "unpaired"
            assert await app.uploads.list() == []
            with pytest.raises(ClientError, match="expired"):
                await app.session()


@async_test
async def test_an_upload_survives_a_restart_of_the_gateway(
    classroom: Classroom, gateway: GatewayProcess
) -> None:
    async with connect_home(classroom.admin, gateway.url, classroom.school.folder) as home:
        phone = Phone(home, classroom, cut_at=("PutChunk", 2))
        async with phone.tab(await phone.link()) as app:
            await app.uploads.add(classroom.assignment, "Essay", [SCAN])
            await eventually(lambda: phone.lost)
            gateway.kill()
            gateway.start()
            phone.is_online = True
            assert await phone.submitted() == [[SCAN]]


@async_test
async def test_rejected_work_is_kept_and_can_be_sent_again(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        await phone.queue_offline(ESSAY)
        await close_assignment(classroom.instructor, assignment=classroom.assignment)
        async with phone.tab() as app:
            upload = await failure(app)
            assert "closed" in upload.error
            assert await app.uploads.arrivals(classroom.assignment) == []
            assert await app.uploads.files(upload.id) == [ESSAY]
            await close_assignment(classroom.instructor, assignment=classroom.assignment, closed=False)
            await app.uploads.retry(upload.id)
            assert await phone.submitted() == [[ESSAY]]


async def reject_next_command_of(phone: Phone) -> None:
    """Have the ledger record a rejection under the command ID of the phone's only upload."""
    (upload,) = (decode(StoredUpload, raw) for key, raw in phone.storage.items() if "/upload/" in key)
    student = phone.student
    command_id = CommandRef(student.person.number, upload.client_session, 0)
    item = await student.enqueue(student.sign(student.keys, command_id, SubmissionWithdraw(1)), None, "")
    item = await student.wait_for_state(item, until=ItemState.ACCEPTED, timeout_s=WAIT_S)
    assert item.state is ItemState.REJECTED


@async_test
async def test_a_rejection_that_a_slow_tab_handles_again_does_not_submit_twice(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        await phone.queue_offline(ESSAY)
        seen_by_both = dict(phone.storage)
        await reject_next_command_of(phone)
        for _tab in range(2):
            phone.storage.update(seen_by_both)
            async with phone.tab() as app:
                upload = await failure(app)
                await app.uploads.retry(upload.id)
                assert await phone.submitted() == [[ESSAY]]


@async_test
async def test_retries_do_not_keep_a_quota_exhausted(classroom: Classroom) -> None:
    limits = GatewayLimits(upload_bytes=Rate(1_500_000, DAY_S))
    async with paired_phone(classroom, limits) as phone, phone.tab() as app:
        await app.uploads.add(classroom.assignment, "Essay", [SCAN])
        upload = await failure(app)
        assert "daily limit" in upload.error
        assert await app.uploads.files(upload.id) == [SCAN]


@async_test
async def test_a_wrong_clock_on_the_device_is_corrected(
    classroom: Classroom, gateway: GatewayProcess, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with connect_home(classroom.admin, gateway.url, classroom.school.folder) as home:
        phone, real_time = Phone(home, classroom), time.time
        link = await phone.link()
        monkeypatch.setattr(time, "time", lambda: real_time() + 86_400)
        async with phone.tab(link) as app:
            assert await (await app.session()).now_ms() / 1000 == pytest.approx(real_time(), abs=600)


@async_test
async def test_a_link_is_not_used_up_by_a_browser_that_cannot_store_its_key(classroom: Classroom) -> None:
    async with paired_phone(classroom) as phone:
        phone.storage.clear()
        phone.storage.is_full = True
        async with phone.tab(await phone.link()) as app:
            state_when_full = app.status.state
            assert state_when_full == "no-storage"
            phone.storage.is_full = False
            app.wake()
            await eventually(lambda: app.status.state == "online")

"""Files cross a connection that keeps breaking, and calls fail only after a silence."""

import asyncio
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from lms_desktop.client.connection.timeouts import UNATTENDED
from lms_desktop.client.courses import announcements
from lms_desktop.client.errors import IncompatibleNodeError, NodeUnreachableError
from lms_desktop.client.home_access import gateway_client
from lms_desktop.client.home_access.devices import open_device_session
from lms_desktop.client.home_access.gateway_client import GatewayClient, OpenSocket
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.submit import open_own_submission
from lms_desktop.gateway.pieces import PieceBuffer
from lms_desktop.protocol.local import GetStatus
from lms_desktop.school.courses.announcements import Announcement, list_announcements
from lms_desktop.school.submissions.submissions import list_submission_versions
from lms_desktop.trust.devices import DeviceKey
from tests.e2e.lab import Classroom, submit_file
from tests.gateway.support import Home, NativeSocket, open_home, write_work
from tests.support.async_tests import async_test


@dataclass
class BreakingSocket(NativeSocket):
    """Breaks instead of passing on the message that would exceed its budget of bytes."""

    budget: int

    async def send(self, message: bytes, /) -> None:
        await self._spend(message)
        await super().send(message)

    async def receive(self) -> bytes:
        message = await super().receive()
        await self._spend(message)
        return message

    async def _spend(self, message: bytes) -> None:
        self.budget -= len(message)
        if self.budget < 0:
            await self.close()
            raise ConnectionError


async def sign_in_through(home: Home, student: Session, open_socket: OpenSocket) -> Session:
    device = DeviceKey.generate()
    await home.pair(student, device)
    link = GatewayClient(open_socket, home.url, device, replace(UNATTENDED, piece_s=20))
    home.links.append(link)
    return await open_device_session(link, device, await link.connect(), home.folder / "phone")


async def assert_round_trip(phone: Session, assignment: int, path: Path) -> None:
    await submit_file(phone, assignment, path)
    (version,) = await phone.query(list_submission_versions, assignment, phone.person.number)
    work = await open_own_submission(phone, version=version)
    assert await work.read(work.files[0]) == await asyncio.to_thread(path.read_bytes)


@async_test
async def test_files_cross_connections_that_never_last_for_a_whole_chunk(
    classroom: Classroom, tmp_path: Path
) -> None:
    async with open_home(classroom) as home:

        async def open_socket() -> BreakingSocket:
            return BreakingSocket((await home.open_socket()).raw, 600_000)

        phone = await sign_in_through(home, classroom.students[0], open_socket)
        await assert_round_trip(phone, classroom.assignment, write_work(tmp_path, "scan", 1_200_000))


@async_test
async def test_a_chunk_is_sent_again_if_the_gateway_has_lost_its_pieces(
    classroom: Classroom, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    take = PieceBuffer.take

    def lose_once(buffer: PieceBuffer, digest: bytes) -> bytes:
        monkeypatch.setattr(PieceBuffer, "take", take)
        take(buffer, digest)
        return b""

    async with open_home(classroom) as home:
        phone = await sign_in_through(home, classroom.students[0], home.open_socket)
        monkeypatch.setattr(PieceBuffer, "take", lose_once)
        await assert_round_trip(phone, classroom.assignment, write_work(tmp_path, "scan", 200_000))
        assert PieceBuffer.take is take


@async_test
async def test_page_refuses_a_gateway_of_another_release(
    classroom: Classroom, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(gateway_client, "__version__", "9.9.9")
    async with open_home(classroom) as home:
        with pytest.raises(IncompatibleNodeError, match="page is out of date"):
            await home.pair(classroom.students[0])


@dataclass
class GatedSocket(NativeSocket):
    """Passes on one message for each permit of `gate`, or all of them while it is None."""

    gate: asyncio.Semaphore | None = None

    async def receive(self) -> bytes:
        message = await super().receive()
        if self.gate is not None:
            await self.gate.acquire()
        return message


@async_test
async def test_a_call_outlasts_its_timeout_while_earlier_replies_arrive(classroom: Classroom) -> None:
    async with open_home(classroom) as home:
        sockets: list[GatedSocket] = []

        async def open_socket() -> GatedSocket:
            sockets.append(GatedSocket((await home.open_socket()).raw))
            return sockets[-1]

        link = (await sign_in_through(home, classroom.students[0], open_socket)).link
        gate = sockets[0].gate = asyncio.Semaphore(0)
        calls = asyncio.gather(*(link.call(GetStatus(), timeout_s=2) for _call in range(30)))
        while not calls.done():  # 3 s in all
            await asyncio.sleep(0.1)
            gate.release()
        await calls

        sockets[0].gate = asyncio.Semaphore(0)
        with pytest.raises(NodeUnreachableError):
            await link.call(GetStatus(), timeout_s=0.1)


@dataclass
class SlowSocket(NativeSocket):
    """Receives 128 kB a second and, like a browser, passes on only whole messages."""

    async def receive(self) -> bytes:
        message = await super().receive()
        await asyncio.sleep(len(message) / 128_000)
        return message


@async_test
async def test_a_long_reply_outlasts_its_timeout_while_it_arrives(classroom: Classroom) -> None:
    student = classroom.students[0]
    text = "\N{TROPICAL FISH}" * 8_000

    for number in range(30):
        content = Announcement(f"Day {number}", text)
        await announcements.publish(classroom.instructor, course=classroom.course, content=content)
    async with open_home(classroom) as home:

        async def open_socket() -> SlowSocket:
            return SlowSocket((await home.open_socket()).raw)

        link = (await sign_in_through(home, student, open_socket)).link
        link.timeouts = replace(link.timeouts, call_s=5)  # The reply takes 7.5 s.
        rows = await link.query(list_announcements, student.person.number, classroom.course)
        assert [row.content.text for row in rows] == [text] * 30

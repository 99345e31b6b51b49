"""The byte budget, the security log and the last use of devices."""

import asyncio
import gzip
from pathlib import Path
from unittest.mock import patch

import pytest

from lms_desktop.client.home_access.devices import load_devices, load_last_use
from lms_desktop.gateway.byte_budget import ByteBudget
from lms_desktop.gateway.limits import DAY_S, GatewayLimits, Rate
from lms_desktop.gateway.security_log import MAX_NETWORKS, WINDOW_S, SecurityEvent, SecurityLog, log
from lms_desktop.gateway.server import run_gateway
from lms_desktop.protocol.local import CatchUp
from lms_desktop.protocol.pairing import ClaimPairing, RecordDeviceUse
from lms_desktop.protocol.rpc import encode_call
from lms_desktop.school.home_access.settings import DeviceKind
from lms_desktop.trust.devices import DeviceKey
from tests.e2e.lab import Classroom
from tests.gateway.caddy import run_caddy
from tests.gateway.support import Home, connect_home, open_home, refusal_of, sample_site
from tests.support.async_tests import async_test
from tests.support.people.devices import grant_device
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S

SIZE = 100_000
THREE_FILES = GatewayLimits(page_bytes=Rate(3 * SIZE, DAY_S), page_credit=Rate(SIZE, DAY_S), page_wait_s=0)


@pytest.fixture
def site(classroom: Classroom) -> Path:
    folder = sample_site(classroom.school.nodes[0].data.parent)
    (folder / "large.wasm").write_bytes(bytes(SIZE))
    (folder / "large.wasm.gz").write_bytes(gzip.compress(bytes(SIZE)))
    return folder


async def until_served(home: Home) -> None:
    """The gateway learns that it is enabled from an event, which can be late."""

    async def is_served() -> bool:
        async with home.http.head(home.url) as response:
            return response.ok

    await eventually(is_served)


async def download(
    home: Home, address: str = "192.0.2.1", encoding: str = "identity", etag: str = '"old"'
) -> int:
    headers = {"X-Forwarded-For": address, "Accept-Encoding": encoding, "If-None-Match": etag}
    async with home.http.get(f"{home.url}/large.wasm", headers=headers) as response:
        await response.read()
        return response.status


@async_test
async def test_an_address_pays_for_what_is_sent_and_its_students_can_still_work(
    classroom: Classroom, site: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async with open_home(classroom, THREE_FILES) as home:
        await until_served(home)
        statuses = await asyncio.gather(*(download(home) for _ in range(10)))
        assert sorted(statuses) == [200] * 3 + [429] * 7
        for _ in range(5):
            assert await download(home, "192.0.2.2", encoding="gzip") == 200
            assert await download(home, "192.0.2.2", etag="*") == 304
        device = DeviceKey.generate()
        await home.pair(classroom.students[0], device)
        assert await download(home) == 200
        await home.sign_in(device)
        assert await download(home) == 429
    assert "byte budget from 192.0.2.0/24" in caplog.text


@async_test
async def test_a_forged_address_does_not_get_through_caddy(
    classroom: Classroom, site: Path, tmp_path: Path
) -> None:
    async with run_gateway(classroom.school.nodes[0].data, site, limits=THREE_FILES) as port:
        with run_caddy(tmp_path, port) as proxy:
            async with connect_home(classroom.admin, proxy.url, tmp_path, proxy.ssl_context()) as home:
                await until_served(home)
                assert [await download(home, f"192.0.2.{host}") for host in range(4)] == [
                    200,
                    200,
                    200,
                    429,
                ]


@async_test
async def test_the_subnets_of_one_ipv6_subscriber_share_a_budget() -> None:
    budget = ByteBudget(THREE_FILES, SecurityLog())
    assert await budget.reserve("2001:db8:0:1::/64", 3 * SIZE)
    assert not await budget.reserve("2001:db8:0:2::/64", SIZE)
    assert await budget.reserve("2001:db8:1::/64", SIZE)
    budget.credit_sign_in("2001:db8:0:3::/64", 1)
    assert await budget.reserve("2001:db8:0:2::/64", SIZE)


@async_test
async def test_a_request_that_is_abandoned_while_it_waits_costs_nothing(
    classroom: Classroom, site: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async def is_waiting() -> bool:
        return "byte budget" in caplog.text

    async with open_home(classroom, THREE_FILES._replace(page_wait_s=WAIT_S)) as home:
        await until_served(home)
        for _ in range(3):
            await download(home)
        abandoned = asyncio.create_task(download(home))
        await eventually(is_waiting)
        abandoned.cancel()
        with patch.object(ByteBudget, "refund", autospec=True, side_effect=ByteBudget.refund) as refund:

            async def is_answered() -> bool:
                return refund.call_count == 2  # The first is for the sign-in.

            await home.pair(classroom.students[0], DeviceKey.generate())
            await eventually(is_answered)
        assert refund.call_args.args[2] == SIZE


@async_test
async def test_a_hundred_first_visits_at_once_fit_through_one_address() -> None:
    budget = ByteBudget(GatewayLimits(), SecurityLog())

    async def visit(student: int) -> None:
        assert await budget.reserve("192.0.2.1", 12_000_000)
        await asyncio.sleep(0)
        budget.credit_sign_in("192.0.2.1", student)

    await asyncio.gather(*map(visit, range(100)))


@async_test
async def test_abuse_is_logged_without_content(
    classroom: Classroom, caplog: pytest.LogCaptureFixture
) -> None:
    async with open_home(classroom) as home:
        phone = await home.pair(classroom.students[0])
        caplog.clear()
        for _ in range(70):
            socket = await home.open_socket("2001:db8:1:2::3")
            await socket.receive()
            await socket.send(encode_call(1, ClaimPairing(b"private")))
            await socket.receive()
        assert await refusal_of(phone.link.call(RecordDeviceUse(())))
    assert [record.message for record in caplog.records if record.name == log.name] == [
        *(f"failed pairing from 2001:db8:1::/48: {2**power} this hour" for power in range(7)),
        "forbidden call by a paired device from 192.0.2.0/24: 1 this hour",
    ]


def test_a_flood_neither_fills_the_log_nor_hides_other_events(caplog: pytest.LogCaptureFixture) -> None:
    now = 0
    security_log = SecurityLog(lambda: now)
    for network in range(1000):
        security_log.record(f"2001:db8:{network}::/64", SecurityEvent.REQUEST_RATE)
    assert len(caplog.messages) == MAX_NETWORKS + 10
    security_log.record("192.0.2.7", SecurityEvent.FAILED_SIGN_IN)
    now = WINDOW_S
    security_log.record("192.0.2.7", SecurityEvent.REQUEST_RATE)
    assert caplog.text.count("192.0.2.0/24: 1 this hour") == 2


@async_test
async def test_every_computer_can_tell_when_a_browser_was_last_used(lab: Classroom) -> None:
    student = lab.students[0]
    device = DeviceKey.generate()
    async with open_home(lab) as home:
        await home.pair(student, device)
        await grant_device(student, DeviceKey.generate(), DeviceKind.BROWSER, "Unused")
        devices = await load_devices(student, student.person.number)
        times = await eventually(lambda: load_last_use(student, devices))
    assert times.keys() == {device.public}
    assert times[device.public] > devices[-1].timestamp - 120_000
    for session in (lab.admin, *lab.students):
        await session.link.call(CatchUp())
        assert (await load_last_use(session, devices)).keys() == times.keys()

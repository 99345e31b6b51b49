"""mDNS discovery on the loopback interface."""

import asyncio
import contextlib
import socket
from collections.abc import AsyncIterator, Callable

import pytest
from zeroconf import IPVersion
from zeroconf.asyncio import AsyncServiceInfo, AsyncZeroconf

from lms_desktop.node.transport import discovery as discovery_module
from lms_desktop.node.transport.discovery import SERVICE_TYPE, DiscoveredPeer, Discovery, key_fingerprint
from lms_desktop.school.limits import MAX_NUMBER
from lms_desktop.trust.primitives import CurveKeys, random_bytes
from tests.support.async_tests import async_test
from tests.support.polling import eventually

KEY = CurveKeys.generate().public
LOOPBACK = "127.0.0.1"


@contextlib.asynccontextmanager
async def machine(
    school: bytes,
    number: int,
    host: str = LOOPBACK,
    on_found: Callable[[DiscoveredPeer], None] = lambda discovered: None,
) -> AsyncIterator[Discovery]:
    discovery = Discovery(school, on_found)
    await discovery.advertisement(number, KEY, host, 4000 + number % 1000, 5000 + number % 1000)
    try:
        yield discovery
    finally:
        await discovery.close()


@async_test
async def test_machines_with_the_large_ids_of_a_restored_school_are_discovered() -> None:
    school = random_bytes(32)
    discovered: list[DiscoveredPeer] = []
    async with machine(school, MAX_NUMBER), machine(school, 4, on_found=discovered.append) as browser:
        browser.start_browsing()
        await eventually(lambda: {peer.machine for peer in discovered} == {MAX_NUMBER})


@async_test
async def test_only_machines_of_same_cluster_are_discovered() -> None:
    school, other = random_bytes(32), random_bytes(32)
    discovered: list[DiscoveredPeer] = []
    async with (
        machine(school, 2),
        machine(other, 3),
        machine(school, 6),
        machine(school, 4, on_found=discovered.append) as browser,
    ):
        browser.start_browsing()
        await eventually(lambda: {peer.machine for peer in discovered} == {2, 6})
        fingerprint = key_fingerprint(school, KEY)
        assert DiscoveredPeer(2, fingerprint, LOOPBACK, 4002, 5002) in discovered
        assert fingerprint != key_fingerprint(other, KEY)
        await browser.stop_browsing()


@async_test
async def test_address_change_is_discovered() -> None:
    school = random_bytes(32)
    discovered: list[DiscoveredPeer] = []
    async with (
        machine(school, 2, "127.0.0.2") as moved,
        machine(school, 4, "127.0.0.3", discovered.append) as browser,
    ):
        browser.start_browsing()
        await eventually(lambda: any(peer.host == "127.0.0.2" for peer in discovered))
        await moved.advertisement(2, KEY, "127.0.0.4", 4002, 5002)
        await eventually(lambda: any(peer.host == "127.0.0.4" for peer in discovered))


MALFORMED_RECORDS: tuple[tuple[str, dict[str, str]], ...] = (
    ("2", {"files": "0", "key": "0" * 16}),
    ("6", {"files": "99999", "key": "0" * 16}),
    ("10", {"files": "x", "key": "0" * 16}),
    ("12", {"files": "1"}),
    ("0", {"files": "1", "key": "0" * 16}),
    ("x", {"files": "1", "key": "0" * 16}),
    ("9" * 30, {"files": "1", "key": "0" * 16}),
)


@async_test
async def test_malformed_records_are_ignored() -> None:
    school = random_bytes(32)
    discovered: list[DiscoveredPeer] = []
    async with machine(school, 4, on_found=discovered.append) as browser, machine(school, 8):
        attacker = AsyncZeroconf(interfaces=[LOOPBACK], ip_version=IPVersion.V4Only)
        try:
            infos = [
                _info(f"{browser._cluster_hash}-{name}", properties) for name, properties in MALFORMED_RECORDS
            ]
            registrations = await asyncio.gather(*map(attacker.async_register_service, infos))
            await asyncio.gather(*registrations)
            browser.start_browsing()
            await eventually(lambda: discovered)
            await browser.stop_browsing()
            assert {peer.machine for peer in discovered} == {8}
        finally:
            await attacker.async_close()


@async_test
async def test_bogus_records_do_not_starve_wanted_lookups(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(discovery_module, "MAX_CONCURRENT_RESOLVES", 1)

    school = random_bytes(32)
    discovered: list[DiscoveredPeer] = []
    async with machine(school, 4, on_found=discovered.append) as browser:
        attacker = AsyncZeroconf(interfaces=[LOOPBACK], ip_version=IPVersion.V4Only)
        try:
            infos = [
                _info(f"{browser._cluster_hash}-{n}", {"files": "1", "key": "0" * 16}) for n in range(20, 24)
            ]
            await asyncio.gather(*await asyncio.gather(*map(attacker.async_register_service, infos)))
            browser.start_browsing({8})
            async with machine(school, 8):
                await eventually(lambda: discovered)
            await browser.stop_browsing()
            assert {peer.machine for peer in discovered} == {8}
        finally:
            await attacker.async_close()


def _info(label: str, properties: dict[str, str]) -> AsyncServiceInfo:
    return AsyncServiceInfo(
        SERVICE_TYPE,
        f"{label}.{SERVICE_TYPE}",
        addresses=[socket.inet_aton(LOOPBACK)],
        port=4000,
        properties=properties,
        server=f"{label}.local.",
    )

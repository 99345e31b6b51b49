"""Peer discovery on the LAN over mDNS (RFC 6762, UDP 5353), used when known addresses fail.

Each machine advertises a `_lms-desktop._tcp.local.` service, named after a hash of the cluster ID and its
machine ID:

    <16 hex digits of H(tag + cluster id)>-<machine>    port: consensus; files=<port>; key=<16 hex digits>

`key` is a keyed hash of its CURVE key, which lets a joining machine recognise a seed. An observer without the
cluster ID learns only that LMS Desktop is running. Responses are untrusted address hints: CURVE authenticates
the peer on connection.
"""

import asyncio
import logging
import socket
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Final

from zeroconf import IPVersion, ServiceStateChange, Zeroconf
from zeroconf.asyncio import AsyncServiceBrowser, AsyncServiceInfo, AsyncZeroconf

from lms_desktop.node.machine.runtime import cancel_and_wait
from lms_desktop.trust.hashes import hash_advertised_key, hash_advertised_school

SERVICE_TYPE: Final = "_lms-desktop._tcp.local."
RESOLVE_TIMEOUT_MS: Final = 3_000
MAX_CONCURRENT_RESOLVES: Final = 512
_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class DiscoveredPeer:
    """A peer's advertised address. `key` is the `key_fingerprint` of its CURVE key."""

    machine: int
    key: str
    host: str
    port: int
    files_port: int


def key_fingerprint(cluster_id: bytes, curve_public: bytes) -> str:
    """Return the 16 hex digits that are advertised in place of a CURVE public key."""
    return hash_advertised_key(cluster_id, curve_public)[:8].hex()


class Discovery:
    """Advertises this node and browses for its peers.

    If mDNS is unavailable (the port is taken or there is no interface), the failure is logged and the node
    relies on seeds and known addresses.
    """

    def __init__(self, cluster_id: bytes, on_discovered: Callable[[DiscoveredPeer], None]) -> None:
        self._cluster_id = cluster_id
        self._on_discovered = on_discovered
        self._cluster_hash = hash_advertised_school(cluster_id)[:8].hex()
        self._interface: str | None = None
        self._zeroconf: AsyncZeroconf | None = None
        self._browser: AsyncServiceBrowser | None = None
        self._resolve_tasks: set[asyncio.Task[None]] = set()
        self._wanted: Collection[int] | None = None
        self._instance_name = ""
        self._advertised: tuple[int, bytes, str, int, int] | None = None

    async def open(self, host: str) -> bool:
        """Start mDNS on the interface with the IPv4 address `host`. Return whether that succeeded."""
        if self._zeroconf is not None and host == self._interface:
            return True
        await self.close()
        self._advertised = None
        try:
            self._zeroconf = AsyncZeroconf(interfaces=[host], ip_version=IPVersion.V4Only)
        except OSError as error:
            _log.warning("mDNS discovery is unavailable on %s: %s", host, error)
            return False
        self._interface = host
        return True

    async def advertisement(
        self, machine: int, curve_public: bytes, host: str, port: int, files_port: int
    ) -> None:
        """Advertise this machine's address, unless it is unchanged."""
        if not await self.open(host) or self._zeroconf is None:
            return
        offer = machine, curve_public, host, port, files_port
        if offer == self._advertised:
            return
        self._instance_name = f"{self._cluster_hash}-{machine}"
        info = AsyncServiceInfo(
            SERVICE_TYPE,
            f"{self._instance_name}.{SERVICE_TYPE}",
            addresses=[socket.inet_aton(host)],
            port=port,
            properties={"files": str(files_port), "key": key_fingerprint(self._cluster_id, curve_public)},
            server=f"{self._instance_name}.local.",
        )
        await (await self._zeroconf.async_register_service(info, allow_name_change=False))
        self._advertised = offer

    def start_browsing(self, wanted: Collection[int] | None = None) -> None:
        """Report peers to `on_discovered`, optionally only the machine IDs in `wanted`."""
        self._wanted = wanted
        if self._zeroconf is not None and self._browser is None:
            self._browser = AsyncServiceBrowser(
                self._zeroconf.zeroconf, SERVICE_TYPE, handlers=[self._on_service_changed]
            )

    async def stop_browsing(self) -> None:
        browser = self._browser
        self._browser = None
        if browser is not None:
            await browser.async_cancel()

    async def close(self) -> None:
        """Stop browsing and advertising, and close the mDNS sockets."""
        await self.stop_browsing()
        await cancel_and_wait(*self._resolve_tasks)
        zeroconf = self._zeroconf
        self._zeroconf = None
        if zeroconf is not None:
            await zeroconf.async_close()

    def _on_service_changed(
        self, zeroconf: Zeroconf, service_type: str, name: str, state_change: ServiceStateChange
    ) -> None:
        cluster_hash, _, number = name.partition(".")[0].partition("-")
        is_peer = cluster_hash == self._cluster_hash and number.isdecimal() and len(number) < 10
        if (
            not is_peer
            or name.startswith(f"{self._instance_name}.")
            or state_change is ServiceStateChange.Removed
        ):
            return
        is_wanted = self._wanted is None or int(number) in self._wanted
        if is_wanted and len(self._resolve_tasks) < MAX_CONCURRENT_RESOLVES:
            task = asyncio.get_running_loop().create_task(self._resolve(zeroconf, name, int(number)))
            self._resolve_tasks.add(task)
            task.add_done_callback(self._resolve_tasks.discard)

    async def _resolve(self, zeroconf: Zeroconf, name: str, machine: int) -> None:
        info = AsyncServiceInfo(SERVICE_TYPE, name)
        if await info.async_request(zeroconf, RESOLVE_TIMEOUT_MS):
            peer = _parse_service(machine, info)
            if peer is not None:
                self._on_discovered(peer)


async def discover_peers(
    cluster_id: bytes, host: str, keys: Sequence[bytes]
) -> list[tuple[bytes, DiscoveredPeer]]:
    """Browse for specific machines for 3 seconds.

    Args:
        cluster_id: The cluster they belong to.
        host: The IPv4 address of the local interface to use.
        keys: Their CURVE public keys.

    Returns:
        (CURVE public key, advertised address) for each machine discovered.
    """
    keys_by_fingerprint = {key_fingerprint(cluster_id, key): key for key in keys}
    peers: list[DiscoveredPeer] = []
    discovery = Discovery(cluster_id, peers.append)
    try:
        if await discovery.open(host):
            discovery.start_browsing()
            await asyncio.sleep(RESOLVE_TIMEOUT_MS / 1000)
    finally:
        await discovery.close()
    return [(keys_by_fingerprint[peer.key], peer) for peer in peers if peer.key in keys_by_fingerprint]


def _parse_service(machine: int, info: AsyncServiceInfo) -> DiscoveredPeer | None:
    """Parse a service record, or return None if it is invalid."""
    addresses = info.parsed_addresses(IPVersion.V4Only)
    files, key = (info.properties.get(name) or b"" for name in (b"files", b"key"))
    port = info.port or 0
    if not (addresses and files.isdigit() and len(files) <= 5 and len(key) == 16):
        return None
    files_port = int(files)
    if not (machine > 0 and 0 < port < 1 << 16 and 0 < files_port < 1 << 16):
        return None
    return DiscoveredPeer(machine, key.decode("ascii", "replace"), addresses[0], port, files_port)

"""Start-up options of the node, and detection of the address it advertises."""

import socket
from dataclasses import dataclass
from pathlib import Path

import psutil

from lms_desktop.node.machine.runtime import SYSTEM_CLOCK, Clock
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.outbox.outbox import TraceHook, no_trace


@dataclass(frozen=True, slots=True)
class NodeOptions:
    """The node's startup options.

    `host` is the address to bind and advertise. If it is None, the node binds all interfaces and advertises
    the first LAN address. Tests inject `clock`, `timeouts` and `trace`.
    """

    data: Path
    host: str | None
    port: int
    files_port: int
    name: str
    provision: Path | None = None
    embedded: bool = False
    reset_identity: bool = False
    discard_work: bool = False
    discovery: bool | None = None
    """Whether to use mDNS (UDP 5353). None defers to the provisioning file."""
    clock: Clock = SYSTEM_CLOCK
    timeouts: Timeouts = DEFAULT_TIMEOUTS
    trace: TraceHook = no_trace

    def advertised_host(self) -> str:
        """Return the address to advertise to peers. It can change while the node runs."""
        return self.host or lan_address()

    def is_discovery_enabled(self, provisioned: bool) -> bool:
        """Return the `discovery` option if set, or else the provisioned value unless on loopback."""
        if self.discovery is not None:
            return self.discovery
        return provisioned and not self.advertised_host().startswith("127.")


def lan_address() -> str:
    """Return the first active IPv4 address that is not loopback or link-local, or else 127.0.0.1."""
    statistics = psutil.net_if_stats()
    for name, addresses in sorted(psutil.net_if_addrs().items()):
        if name in statistics and not statistics[name].isup:
            continue
        for address in addresses:
            if address.family == socket.AF_INET and not address.address.startswith(("127.", "169.254.")):
                return str(address.address)
    return "127.0.0.1"

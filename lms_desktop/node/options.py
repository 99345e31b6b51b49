"""Start-up options of the node."""

from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.node.blobs.store import DEFAULT_QUOTA_BYTES
from lms_desktop.node.machine.runtime import SYSTEM_CLOCK, Clock
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.outbox.outbox import TraceHook, no_trace
from lms_desktop.system.network import lan_address


@dataclass(frozen=True, slots=True)
class NodeOptions:
    """The node's startup options.

    `host` is the address to bind and advertise. If it is None, the node binds all interfaces and advertises
    its LAN address. Tests inject `clock`, `timeouts` and `trace`.
    """

    data: Path
    host: str | None
    port: int
    files_port: int
    name: str
    provision: Path | None = None
    embedded: bool = False
    reset_identity: bool = False
    keep_records: bool = False
    discard_work: bool = False
    discovery: bool | None = None
    """Whether to use mDNS (UDP 5353). None defers to the provisioning file."""
    quota_bytes: int = DEFAULT_QUOTA_BYTES
    """The maximum size of the blob store."""
    laptop: bool = False
    """The machine does not join as a storage node, and prefetches the work that its users grade."""
    image_folder: Path | None = None
    """On a frozen computer, the standard data folder of its disk image. `data` is on an unfrozen volume."""
    clock: Clock = SYSTEM_CLOCK
    timeouts: Timeouts = DEFAULT_TIMEOUTS
    trace: TraceHook = no_trace

    def advertised_host(self, peers: Iterable[str] = ()) -> str:
        """Return the address to advertise to the hosts `peers`. It can change while the node runs."""
        return self.host or lan_address(peers)

    def is_discovery_enabled(self, provisioned: bool) -> bool:
        """Return the `discovery` option if set, or else the provisioned value unless on loopback."""
        if self.discovery is not None:
            return self.discovery
        return provisioned and not self.advertised_host().startswith("127.")

"""How a node is started: the command line, and the address that it tells others."""

import argparse
import socket
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import psutil

from lms_desktop import config
from lms_desktop.node.machine.loop import SYSTEM, Clock
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.work.outbox import Trace, silent


@dataclass(frozen=True, slots=True)
class Options:
    """How a node is started. `host` is listened on and told to others; None: all addresses, the first one
    told. Tests inject `clock`, `timeouts` and `trace`."""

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
    """Whether machines may be found by mDNS (UDP 5353); None: as the school's provisioning file said."""
    clock: Clock = SYSTEM
    timeouts: Timeouts = DEFAULT_TIMEOUTS
    trace: Trace = silent

    def locate(self) -> str:
        """The address to tell others, which may change while the node runs."""
        return self.host or lan_address()

    def discovers(self, allowed: bool) -> bool:
        """Whether machines may be found by mDNS, where the school's provisioning file `allowed` it. Who
        listens on this computer alone has nobody to find."""
        if self.discovery is not None:
            return self.discovery
        return allowed and not self.locate().startswith("127.")


def parse_options(arguments: Sequence[str]) -> Options:
    """The command line; prints help or what is wrong with it and exits as argparse does."""
    parser = argparse.ArgumentParser(
        prog="lms-desktop node", description="Run this machine's node without a window."
    )
    parser.add_argument("--data", type=Path, default=None, help="data folder (default: this machine's)")
    parser.add_argument("--host", default=None, help="address to listen on (default: all)")
    parser.add_argument("--port", type=int, default=config.DEFAULT_PORT, help="port for consensus; 0: any")
    parser.add_argument(
        "--files-port", type=int, default=config.DEFAULT_FILES_PORT, help="port for files; 0: any"
    )
    parser.add_argument(
        "--provision", type=Path, default=None, help="provisioning file of the school to join"
    )
    parser.add_argument("--name", default=None, help="this machine's name (default: its host name)")
    parser.add_argument("--embedded", action="store_true", help="stop when standard input ends")
    parser.add_argument(
        "--reset-identity",
        action="store_true",
        help="forget which machine this is (keys, school, ledger), then end: before a disk is copied; a "
        "provisioning file in the folder stays",
    )
    parser.add_argument(
        "--discard-work",
        action="store_true",
        help="with --reset-identity: also where work waits on this machine that nobody else may have",
    )
    parser.add_argument(
        "--discovery",
        choices=("on", "off"),
        default=None,
        help="find machines whose addresses changed by mDNS, UDP 5353 (default: as provisioned, which is on)",
    )
    given = parser.parse_args(arguments)
    return Options(
        data=given.data or config.machine_data(),
        host=given.host,
        port=given.port,
        files_port=given.files_port,
        name=given.name or socket.gethostname(),
        provision=given.provision,
        embedded=given.embedded,
        reset_identity=given.reset_identity,
        discard_work=given.discard_work,
        discovery=None if given.discovery is None else given.discovery == "on",
    )


def lan_address() -> str:
    """The first address of this machine that others on the LAN can reach, else the loopback's."""
    statistics = psutil.net_if_stats()
    for name, addresses in sorted(psutil.net_if_addrs().items()):
        if name in statistics and not statistics[name].isup:
            continue
        for address in addresses:
            if address.family == socket.AF_INET and not address.address.startswith(("127.", "169.254.")):
                return str(address.address)
    return "127.0.0.1"

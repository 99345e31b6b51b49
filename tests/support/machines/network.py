"""The test network: one namespace per machine and one for the switch, or plain loopback without root.

Rates are limited with a token bucket filter (tbf), and packets are dropped with iptables at the receiver,
after they have used the link, as on Wi-Fi. `link_delay` adds delay. Nothing is
connected to the host's network, and closing the network removes everything.
"""

import contextlib
import ctypes
import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import count
from pathlib import Path

CLONE_NEWNET = 0x40000000
REQUIREMENTS = "needs root, ip, iptables, nsenter and tc"
TOOLS = ("ip", "iptables-restore", "nsenter", "tc")
BURST_BYTES = 16_384
"""What a limited link lets through at once, and what its queue holds in addition to `Shape.queue_ms`."""
_network_ids = count()


@dataclass(frozen=True, slots=True)
class Shape:
    """How a link behaves in each direction.

    Attributes:
        mbit_per_s: The rate, which includes the packets' headers. None is unlimited.
        loss: The probability that an IP packet is dropped.
        queue_ms: How long a packet may wait for a limited link. Beyond that, it is dropped.
    """

    mbit_per_s: float | None = None
    loss: float = 0.0
    queue_ms: int = 50

    def wire_s(self, size: float) -> float:
        """Return the time that `size` bytes need at this rate, without any headers."""
        assert self.mbit_per_s is not None
        return 8 * size / (self.mbit_per_s * 1e6)


PERFECT = Shape()
DOWN = Shape(loss=1.0)
"""Drops everything silently, like a failed access point. No machine sees its interface go down."""


@dataclass(frozen=True, slots=True)
class Interface:
    """A network device in a namespace."""

    namespace: str
    device: str


@dataclass(frozen=True, slots=True)
class Link:
    """A cable, and the machines that reach all others only through it."""

    ends: tuple[Interface, Interface]
    behind: frozenset[int]

    def carried_bytes(self) -> int:
        """Return the bytes that have crossed so far in both directions, including headers."""
        end = self.ends[0]
        (device,) = json.loads(execute("ip", "-n", end.namespace, "-j", "-s", "link", "show", end.device))
        return int(device["stats64"]["rx"]["bytes"] + device["stats64"]["tx"]["bytes"])


class Network:
    """Machines 0, 1, ... on loopback, where links cannot be cut or shaped."""

    can_partition = False

    def host(self, index: int) -> str:
        """The address of a machine."""
        return "127.0.0.1"

    def command_prefix(self, index: int) -> tuple[str, ...]:
        """Return the arguments to prepend in order to run a command on that machine."""
        return ()

    def enter(self, index: int) -> None:
        """Move the calling thread, and threads that it starts later, into that machine's namespace."""

    def link(self, index: int) -> Link:
        """Return the link between a machine and the switch."""
        raise NotImplementedError

    def cut(self, receiver: int, sender: int) -> None:
        """Drop what `sender` sends to `receiver`, on the receiver's side."""
        raise NotImplementedError

    def shape(self, link: Link, shape: Shape) -> None:
        """Replace a link's rate and loss. Open connections continue."""
        raise NotImplementedError

    def heal(self) -> None:
        """Remove all cuts, and make all links perfect."""

    def close(self) -> None:
        """Tear down the network."""


class NamespaceNetwork(Network):
    """One subnet, with all machines on one bridge."""

    can_partition = True

    def __init__(self, machines: int) -> None:
        self._machines = range(machines)
        self._prefix = f"lms{os.getpid()}-{next(_network_ids)}"
        self._switch = f"{self._prefix}-switch"
        self._cuts: set[tuple[int, int]] = set()
        self._shapes: dict[Link, Shape] = {}
        self._rules = {index: _ruleset([]) for index in self._machines}
        try:
            execute("ip", "netns", "add", self._switch)
            self._set_up_switch()
            for index in self._machines:
                self._add_machine(index)
        except BaseException:
            self.close()
            raise

    def _set_up_switch(self) -> None:
        self._add_bridge("bridge0")

    def _add_bridge(self, name: str) -> None:
        _ip(self._switch, f"link add {name} up type bridge mcast_snooping 0")

    def _add_machine(self, index: int) -> None:
        namespace = self._namespace(index)
        execute("ip", "netns", "add", namespace)
        _ip(self._switch, f"link add port{index} up type veth peer eth0 netns {namespace}")
        # With segmentation offload, iptables would see and drop up to 64 kB as one packet.
        _ip(namespace, "link set eth0 gso_max_segs 1 up")
        _ip(namespace, "link set lo up")
        _ip(namespace, f"address add {self.host(index)}/24 dev eth0")
        self._plug_in(index)

    def _plug_in(self, index: int) -> None:
        _ip(self._switch, f"link set port{index} master bridge0")

    def _namespace(self, index: int) -> str:
        return f"{self._prefix}-{index}"

    def host(self, index: int) -> str:
        return f"10.79.13.{index + 1}"

    def command_prefix(self, index: int) -> tuple[str, ...]:
        # `ip netns exec` would also copy the mounts, and keep all disks mounted.
        return "nsenter", f"--net=/run/netns/{self._namespace(index)}"

    def enter(self, index: int) -> None:
        libc = ctypes.CDLL(None, use_errno=True)
        with Path("/run/netns", self._namespace(index)).open("rb") as namespace:
            if libc.setns(namespace.fileno(), CLONE_NEWNET):
                raise OSError(ctypes.get_errno(), "setns")

    def link(self, index: int) -> Link:
        ends = Interface(self._switch, f"port{index}"), Interface(self._namespace(index), "eth0")
        return Link(ends, frozenset({index}))

    def cut(self, receiver: int, sender: int) -> None:
        self._cuts.add((receiver, sender))
        self._update_rules()

    def shape(self, link: Link, shape: Shape) -> None:
        was_limited = self._shapes.get(link, PERFECT).mbit_per_s is not None
        for end in link.ends:
            if shape.mbit_per_s is not None:
                bucket = f"rate {shape.mbit_per_s}mbit burst {BURST_BYTES} latency {shape.queue_ms}ms"
                _tc(end.namespace, f"qdisc replace dev {end.device} root tbf {bucket}")
            elif was_limited:
                _tc(end.namespace, f"qdisc del dev {end.device} root")
        self._shapes[link] = shape
        self._update_rules()

    def heal(self) -> None:
        self._cuts.clear()
        self._update_rules()
        for link in self._shapes:
            self.shape(link, PERFECT)

    def _update_rules(self) -> None:
        for index in self._machines:
            rules = _ruleset(list(self._drop_rules(index)))
            if rules != self._rules[index]:
                execute(*self.command_prefix(index), "iptables-restore", "--wait", stdin=rules)
                self._rules[index] = rules

    def _drop_rules(self, receiver: int) -> Iterator[str]:
        for sender in self._machines:
            source = f"-A INPUT -s {self.host(sender)}"
            if (receiver, sender) in self._cuts:
                yield f"{source} -j DROP"
            for link, shape in self._shapes.items():
                crosses = (receiver in link.behind) != (sender in link.behind)
                if crosses and shape.loss:
                    yield f"{source} -m statistic --mode random --probability {shape.loss} -j DROP"

    def close(self) -> None:
        for namespace in (*map(self._namespace, self._machines), self._switch):
            with contextlib.suppress(subprocess.CalledProcessError):
                execute("ip", "netns", "del", namespace)


class TwoRoomNetwork(NamespaceNetwork):
    """One subnet on two bridges, which `uplink` joins.

    The first `office` machines are on one bridge, and the next `classroom` machines on the other.
    """

    def __init__(self, office: int, classroom: int) -> None:
        self._classroom = frozenset(range(office, office + classroom))
        super().__init__(office + classroom)
        ends = Interface(self._switch, "uplink0"), Interface(self._switch, "uplink1")
        self.uplink = Link(ends, self._classroom)

    def _set_up_switch(self) -> None:
        _ip(self._switch, "link add uplink0 type veth peer uplink1")
        for room in (0, 1):
            self._add_bridge(f"bridge{room}")
            _ip(self._switch, f"link set uplink{room} master bridge{room} up")

    def _plug_in(self, index: int) -> None:
        room = int(index in self._classroom)
        _ip(self._switch, f"link set port{index} master bridge{room}")


class RoutedNetwork(NamespaceNetwork):
    """One subnet per machine, with a router in place of the switch. There is no default route."""

    def _set_up_switch(self) -> None:
        execute("ip", "netns", "exec", self._switch, "sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward")

    def _plug_in(self, index: int) -> None:
        gateway = f"10.79.{index}.1"
        _ip(self._switch, f"address add {gateway}/24 dev port{index}")
        _ip(self._namespace(index), f"route add 10.79.0.0/16 via {gateway}")

    def host(self, index: int) -> str:
        return f"10.79.{index}.2"


def can_use_namespaces() -> bool:
    """Return whether this process can create namespaces, and cut and shape their links."""
    if sys.platform != "linux" or os.geteuid() != 0 or not all(map(shutil.which, TOOLS)):
        return False
    try:
        with contextlib.closing(NamespaceNetwork(2)) as network:
            network.shape(network.link(0), Shape(1, loss=0.01))
    except OSError, subprocess.CalledProcessError:
        return False
    return True


def execute(*command: str, stdin: str | None = None) -> str:
    """Run a command and return its output. Raises CalledProcessError or OSError."""
    return subprocess.run(command, input=stdin, check=True, capture_output=True, text=True).stdout


def pairs(group: Sequence[int], rest: Sequence[int]) -> list[tuple[int, int]]:
    """All (receiver, sender) across two groups, both ways."""
    return [pair for member in group for other in rest for pair in ((member, other), (other, member))]


def _ip(namespace: str, command: str) -> None:
    execute("ip", "-n", namespace, *command.split())


def _tc(namespace: str, command: str) -> None:
    execute("tc", "-n", namespace, *command.split())


def _ruleset(rules: Sequence[str]) -> str:
    return "\n".join(("*filter", *rules, "COMMIT", ""))

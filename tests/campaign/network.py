"""The test network: one namespace per machine on a bridge, or plain loopback without root.

Links are cut with iptables inside a namespace and throttled with a token bucket filter (tbf). Closing the
network removes everything. Names are never reused, because the kernel deletes a veth pair some time after its
namespace.
"""

import contextlib
import ctypes
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from itertools import count
from pathlib import Path

CLONE_NEWNET = 0x40000000
RATE = "400kbit"
TOOLS = ("ip", "iptables", "nsenter", "tc")
_network_ids = count()


class Network:
    """Machines 0, 1, ... on loopback, where links cannot be cut or throttled."""

    can_partition = False

    def host(self, index: int) -> str:
        """The address of a machine."""
        return "127.0.0.1"

    def command_prefix(self, index: int) -> tuple[str, ...]:
        """Return the arguments to prepend in order to run a command on that machine."""
        return ()

    def enter(self, index: int) -> None:
        """Move the calling thread, and threads that it starts later, into that machine's namespace."""

    def cut(self, receiver: int, sender: int) -> None:
        """Drop what `sender` sends to `receiver`, on the receiver's side."""
        raise NotImplementedError

    def throttle(self, index: int) -> None:
        """Limit that machine's upload rate to that of a poor wireless link."""
        raise NotImplementedError

    def heal(self) -> None:
        """Remove all partitions and throttling."""

    def close(self) -> None:
        """Tear down the network."""


class NamespaceNetwork(Network):
    """One namespace per machine on a bridge with no address, isolated from the host."""

    can_partition = True

    def __init__(self, machines: int) -> None:
        self._count = machines
        self._prefix = f"lms{os.getpid() % 100_000}{next(_network_ids)}"
        self._bridge = f"{self._prefix}br"
        self._dirty = False
        try:
            execute("ip", "link", "add", self._bridge, "type", "bridge")
            execute("ip", "link", "set", self._bridge, "up")
            for index in range(machines):
                self._connect(index)
        except BaseException:
            self.close()
            raise

    def _connect(self, index: int) -> None:
        namespace, outer, inner = self._namespace(index), f"{self._prefix}v{index}", "eth0"
        execute("ip", "netns", "add", namespace)
        execute("ip", "link", "add", outer, "type", "veth", "peer", "name", inner, "netns", namespace)
        execute("ip", "link", "set", outer, "master", self._bridge, "up")
        execute("ip", "-n", namespace, "address", "add", f"{self.host(index)}/24", "dev", inner)
        execute("ip", "-n", namespace, "link", "set", inner, "up")
        execute("ip", "-n", namespace, "link", "set", "lo", "up")

    def _namespace(self, index: int) -> str:
        return f"{self._prefix}n{index}"

    def host(self, index: int) -> str:
        return f"10.79.13.{index + 1}"

    def command_prefix(self, index: int) -> tuple[str, ...]:
        return (
            "nsenter",
            f"--net=/run/netns/{self._namespace(index)}",
        )  # `ip netns exec` keeps all disks mounted

    def enter(self, index: int) -> None:
        libc = ctypes.CDLL(None, use_errno=True)
        with Path("/run/netns", self._namespace(index)).open("rb") as namespace:
            if libc.setns(namespace.fileno(), CLONE_NEWNET):
                raise OSError(ctypes.get_errno(), "setns")

    def cut(self, receiver: int, sender: int) -> None:
        self._dirty = True
        execute(
            *self.command_prefix(receiver),
            "iptables",
            "-w",
            "-A",
            "INPUT",
            "-s",
            self.host(sender),
            "-j",
            "DROP",
        )

    def throttle(self, index: int) -> None:
        self._dirty = True
        bucket = ("tbf", "rate", RATE, "burst", "8kb", "latency", "200ms")
        execute(*self.command_prefix(index), "tc", "qdisc", "replace", "dev", "eth0", "root", *bucket)

    def heal(self) -> None:
        if not self._dirty:
            return
        self._dirty = False
        for index in range(self._count):
            execute(*self.command_prefix(index), "iptables", "-w", "-F")
            with contextlib.suppress(subprocess.CalledProcessError):  # not throttled
                execute(*self.command_prefix(index), "tc", "qdisc", "del", "dev", "eth0", "root")

    def close(self) -> None:
        removals = [("ip", "netns", "del", self._namespace(index)) for index in range(self._count)]
        for removal in (*removals, ("ip", "link", "del", self._bridge)):
            with contextlib.suppress(subprocess.CalledProcessError):
                execute(*removal)


class RoutedNetwork(NamespaceNetwork):
    """One subnet per machine, connected by a router in a namespace of its own. There is no default route."""

    def _connect(self, index: int) -> None:
        router, namespace = self._namespace(self._count), self._namespace(index)
        port, gateway = f"port{index}", f"10.79.{index}.1"
        if index == 0:
            execute("ip", "netns", "add", router)
            execute(*self.command_prefix(self._count), "sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward")
        execute("ip", "netns", "add", namespace)
        execute("ip", "-n", router, "link", "add", port, "type", "veth", "peer", "eth0", "netns", namespace)
        for side, device, address in ((router, port, gateway), (namespace, "eth0", self.host(index))):
            execute("ip", "-n", side, "address", "add", f"{address}/24", "dev", device)
            execute("ip", "-n", side, "link", "set", device, "up")
        execute("ip", "-n", namespace, "link", "set", "lo", "up")
        execute("ip", "-n", namespace, "route", "add", "10.79.0.0/16", "via", gateway)

    def host(self, index: int) -> str:
        return f"10.79.{index}.2"

    def close(self) -> None:
        with contextlib.suppress(subprocess.CalledProcessError):
            execute("ip", "netns", "del", self._namespace(self._count))
        super().close()


def can_use_namespaces() -> bool:
    """Return whether this process can create namespaces and partition them."""
    if sys.platform != "linux" or os.geteuid() != 0 or not all(map(shutil.which, TOOLS)):
        return False
    try:
        network = NamespaceNetwork(2)
    except (OSError, subprocess.CalledProcessError):
        return False
    try:
        network.cut(0, 1)
        network.throttle(0)
    except subprocess.CalledProcessError:
        return False
    finally:
        network.close()
    return True


def execute(*command: str) -> str:
    """Run a command and return its output. Raises CalledProcessError or OSError."""
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def pairs(group: Sequence[int], rest: Sequence[int]) -> list[tuple[int, int]]:
    """All (receiver, sender) across two groups, both ways."""
    return [pair for member in group for other in rest for pair in ((member, other), (other, member))]

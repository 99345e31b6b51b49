"""The lab's network: each machine in a network namespace of its own, all joined by one bridge, where root and
`ip` are at hand; else loopback, whose links cannot be cut.

Links are cut with iptables inside a machine's namespace, and slowed down with a token bucket filter (tbf) on
its end of the cable. The bridge, the namespaces and their rules go with the network; no two
networks share a name, because the kernel removes a cable some time after its namespace.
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
_made = count()


class Network:
    """Machines 0, 1, ... on loopback. `cuts`: whether links can be cut and slowed down."""

    cuts = False

    def host(self, place: int) -> str:
        """The address of a machine."""
        return "127.0.0.1"

    def command(self, place: int) -> tuple[str, ...]:
        """What runs a command on that machine, before the command."""
        return ()

    def enter(self, place: int) -> None:
        """Put the calling thread, and the threads that it starts from now on, on that machine."""

    def cut(self, receiver: int, sender: int) -> None:
        """Drop what `sender` sends to `receiver`, on the receiver's side."""
        raise NotImplementedError

    def slow(self, place: int) -> None:
        """Let that machine send no faster than a bad wireless link."""
        raise NotImplementedError

    def mend(self) -> None:
        """Undo all cuts; full speed for all."""

    def close(self) -> None:
        """Remove what was made."""


class Namespaces(Network):
    """That many namespaces on a bridge without an address: nothing outside reaches them, nor they it."""

    cuts = True

    def __init__(self, machines: int) -> None:
        self._count = machines
        self._mark = f"lms{os.getpid() % 100_000}{next(_made)}"
        self._bridge = f"{self._mark}br"
        self._dirty = False
        try:
            execute("ip", "link", "add", self._bridge, "type", "bridge")
            execute("ip", "link", "set", self._bridge, "up")
            for place in range(machines):
                self._connect(place)
        except BaseException:
            self.close()
            raise

    def _connect(self, place: int) -> None:
        space, outer, inner = self._space(place), f"{self._mark}v{place}", "eth0"
        execute("ip", "netns", "add", space)
        execute("ip", "link", "add", outer, "type", "veth", "peer", "name", inner, "netns", space)
        execute("ip", "link", "set", outer, "master", self._bridge, "up")
        execute("ip", "-n", space, "address", "add", f"{self.host(place)}/24", "dev", inner)
        execute("ip", "-n", space, "link", "set", inner, "up")
        execute("ip", "-n", space, "link", "set", "lo", "up")

    def _space(self, place: int) -> str:
        return f"{self._mark}n{place}"

    def host(self, place: int) -> str:
        return f"10.79.13.{place + 1}"

    def command(self, place: int) -> tuple[str, ...]:
        return "nsenter", f"--net=/run/netns/{self._space(place)}"  # `ip netns exec` keeps all disks mounted

    def enter(self, place: int) -> None:
        libc = ctypes.CDLL(None, use_errno=True)
        with Path("/run/netns", self._space(place)).open("rb") as space:
            if libc.setns(space.fileno(), CLONE_NEWNET):
                raise OSError(ctypes.get_errno(), "setns")

    def cut(self, receiver: int, sender: int) -> None:
        self._dirty = True
        execute(
            *self.command(receiver), "iptables", "-w", "-A", "INPUT", "-s", self.host(sender), "-j", "DROP"
        )

    def slow(self, place: int) -> None:
        self._dirty = True
        bucket = ("tbf", "rate", RATE, "burst", "8kb", "latency", "200ms")
        execute(*self.command(place), "tc", "qdisc", "replace", "dev", "eth0", "root", *bucket)

    def mend(self) -> None:
        if not self._dirty:
            return
        self._dirty = False
        for place in range(self._count):
            execute(*self.command(place), "iptables", "-w", "-F")
            with contextlib.suppress(subprocess.CalledProcessError):  # it was not slow
                execute(*self.command(place), "tc", "qdisc", "del", "dev", "eth0", "root")

    def close(self) -> None:
        removals = [("ip", "netns", "del", self._space(place)) for place in range(self._count)]
        for removal in (*removals, ("ip", "link", "del", self._bridge)):
            with contextlib.suppress(subprocess.CalledProcessError):
                execute(*removal)


def namespaces_work() -> bool:
    """Whether this process may make namespaces and cut their links."""
    if sys.platform != "linux" or os.geteuid() != 0 or not all(map(shutil.which, TOOLS)):
        return False
    try:
        network = Namespaces(2)
    except (OSError, subprocess.CalledProcessError):
        return False
    try:
        network.cut(0, 1)
        network.slow(0)
    except subprocess.CalledProcessError:
        return False
    finally:
        network.close()
    return True


def execute(*command: str) -> str:
    """Run a command of the system; what it printed. Raises CalledProcessError, OSError."""
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def pairs(group: Sequence[int], rest: Sequence[int]) -> list[tuple[int, int]]:
    """All (receiver, sender) across two groups, both ways."""
    return [pair for one in group for other in rest for pair in ((one, other), (other, one))]

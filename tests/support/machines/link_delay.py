"""Adds delay to a link without netem: a subprocess relays its frames between two tap devices."""

import contextlib
import json
import os
import random
import select
import struct
import subprocess
import sys
import time
from collections import deque
from collections.abc import Iterator

from tests.support.machines.network import Link, execute

JITTER = 0.2
TUNSETIFF = 0x400454CA
TAP_WITHOUT_PACKET_INFO = 0x1002
MAX_FRAME_BYTES = 2048


@contextlib.contextmanager
def delayed(link: Link, round_trip_ms: int) -> Iterator[None]:
    """Delay one link of a bridged network. Frames keep their order, and open connections continue."""
    port = link.ends[0]

    def ip_link(arguments: str) -> str:
        return execute("ip", "-n", port.namespace, "-j", "link", *arguments.split())

    bridge = json.loads(ip_link(f"show {port.device}"))[0]["master"]
    enter = "nsenter", f"--net=/run/netns/{port.namespace}"
    command = *enter, sys.executable, "-m", __name__, str(round_trip_ms)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as relay:
        assert relay.stdout is not None
        assert relay.stdout.readline(), "the relay could not create its tap devices"
        ip_link("add middle up type bridge mcast_snooping 0")
        try:
            ip_link("set tap0 master middle txqueuelen 10000 up")
            ip_link(f"set tap1 master {bridge} txqueuelen 10000 up")
            ip_link(f"set {port.device} master middle")
            yield
        finally:
            ip_link(f"set {port.device} master {bridge}")
            ip_link("delete middle")


def _open_tap(name: bytes) -> int:
    import fcntl  # not on Windows

    tap = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(tap, TUNSETIFF, struct.pack("16sH22x", name, TAP_WITHOUT_PACKET_INFO))
    return tap


def _relay(one_way_s: float) -> None:
    """Relay frames until standard input is closed."""
    taps = _open_tap(b"tap0"), _open_tap(b"tap1")
    queues: list[deque[tuple[float, bytes]]] = [deque(), deque()]
    print(flush=True)
    while True:
        wait_s = min((queue[0][0] - time.monotonic() for queue in queues if queue), default=1)
        readable, _, _ = select.select([sys.stdin.fileno(), *taps], [], [], max(wait_s, 0.001))
        if sys.stdin.fileno() in readable:
            return
        for source, target, queue in zip(taps, reversed(taps), queues, strict=True):
            due = time.monotonic() + one_way_s * random.uniform(1 - JITTER, 1 + JITTER)
            with contextlib.suppress(OSError):
                while True:
                    queue.append((due, os.read(source, MAX_FRAME_BYTES)))
            while queue and queue[0][0] <= time.monotonic():
                with contextlib.suppress(OSError):
                    os.write(target, queue.popleft()[1])


if __name__ == "__main__":
    _relay(int(sys.argv[1]) / 2000)

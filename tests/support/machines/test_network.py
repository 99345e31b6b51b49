"""The test network does what the tests of slow links rely on."""

import contextlib
import json
import socket
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support.machines.network import (
    BURST_BYTES,
    DOWN,
    REQUIREMENTS,
    Network,
    Shape,
    TwoRoomNetwork,
    can_use_namespaces,
    execute,
)
from tests.support.timeouts import WAIT_S

pytestmark = pytest.mark.slow
OFFICE, FIRST_PC, SECOND_PC = range(3)
MTU = 1500


@pytest.fixture
def network() -> Iterator[TwoRoomNetwork]:
    if not can_use_namespaces():
        pytest.skip(REQUIREMENTS)
    with contextlib.closing(TwoRoomNetwork(office=1, classroom=2)) as network:
        yield network


def open_socket(network: Network, index: int) -> socket.socket:
    with ThreadPoolExecutor(1, initializer=network.enter, initargs=(index,)) as thread:
        return thread.submit(socket.socket).result()


def transfer(network: Network, sender: int, receiver: int, size: int, timeout_s: float = WAIT_S) -> float:
    """Send `size` bytes over TCP and return the seconds that it took. Raises TimeoutError."""
    with open_socket(network, receiver) as server, open_socket(network, sender) as client:
        server.bind((network.host(receiver), 0))
        server.listen()
        client.settimeout(timeout_s)
        client.connect(server.getsockname())
        started_at = time.monotonic()
        with server.accept()[0] as connection, ThreadPoolExecutor(1) as thread:
            thread.submit(client.sendall, bytes(size))
            assert len(connection.recv(size, socket.MSG_WAITALL)) == size
        return time.monotonic() - started_at


@pytest.mark.parametrize(("sender", "receiver"), [(OFFICE, FIRST_PC), (FIRST_PC, OFFICE)])
def test_rate_is_limited_in_both_directions(network: TwoRoomNetwork, sender: int, receiver: int) -> None:
    size = 200_000
    for link in (network.uplink, network.link(FIRST_PC)):
        network.heal()
        network.shape(link, Shape(4))
        assert transfer(network, sender, receiver, size) > Shape(4).wire_s(size - BURST_BYTES)


def test_uplink_counts_only_what_leaves_the_room(network: TwoRoomNetwork) -> None:
    size = 1_000_000
    transfer(network, FIRST_PC, SECOND_PC, size)
    assert network.uplink.carried_bytes() < size / 100
    transfer(network, FIRST_PC, OFFICE, size)
    assert size < network.uplink.carried_bytes() < 1.2 * size


def test_loss_drops_single_packets_at_the_given_rate(network: TwoRoomNetwork) -> None:
    network.shape(network.uplink, Shape(loss=0.01))
    transfer(network, FIRST_PC, OFFICE, 10_000_000)
    prefix = network.command_prefix(OFFICE)
    (device,) = json.loads(execute(*prefix, "ip", "-j", "-s", "link", "show", "eth0"))
    rules = execute(*prefix, "iptables", "-nvxL", "INPUT").splitlines()
    (rule,) = (rule for rule in rules if network.host(FIRST_PC) in rule)
    dropped, dropped_bytes = map(int, rule.split()[:2])
    assert dropped_bytes <= dropped * MTU
    assert 0.004 < dropped / device["stats64"]["rx"]["packets"] < 0.016  # Five standard deviations.


def test_dropped_uplink_separates_the_rooms_until_it_heals(network: TwoRoomNetwork) -> None:
    network.shape(network.uplink, DOWN)
    transfer(network, FIRST_PC, SECOND_PC, 1)
    with pytest.raises(TimeoutError):
        transfer(network, FIRST_PC, OFFICE, 1, timeout_s=0.5)
    network.heal()
    transfer(network, FIRST_PC, OFFICE, 1)

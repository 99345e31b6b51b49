"""Addresses of unreachable peers are tried in turn, and discovery replies are not trusted."""

from types import SimpleNamespace
from typing import Any

from lms_desktop.node.membership.address_tracker import NEXT_ADDRESS_TICKS, AddressTracker
from lms_desktop.node.transport.discovery import DiscoveredPeer
from lms_desktop.node.transport.peer_transport import Address

HOME: Address = ("10.0.0.2", 4000, 5000)
NEW: Address = ("10.0.0.9", 4000, 5000)
SPOOFED: Address = ("10.0.0.66", 1, 1)


class Search:
    """Records the addresses at which machine 1 tries to reach machine 2."""

    def __init__(self, *known: Address) -> None:
        self.online = False
        self.tried: list[Address] = []
        transport = SimpleNamespace(address=("10.0.0.1", 4000, 5000), is_online=lambda machine: self.online)
        ledger = SimpleNamespace(storage_nodes=lambda: [1, 2], machine=lambda number: None)
        host: Any = SimpleNamespace(machine=1, voters=(1, 2), transport=transport, ledger=ledger)
        membership: Any = SimpleNamespace(
            known_addresses=lambda machine: known,
            try_address=lambda machine, address: self.tried.append(address),
        )
        this_machine: Any = SimpleNamespace(cluster=SimpleNamespace(peers={}))
        self.tracker = AddressTracker(this_machine, host, membership, lambda _: "10.0.0.1", use_mdns=False)

    def discover(self, address: Address, machine: int = 2) -> None:
        self.tracker.on_discovered(DiscoveredPeer(machine, "", *address))

    def tries(self, count: int) -> list[Address]:
        """Return the next `count` addresses tried while the peer stays silent."""
        self.tried.clear()
        for _ in range(count * NEXT_ADDRESS_TICKS):
            self.tracker.tick()
        return self.tried


def test_dead_discovered_address_is_tried_once() -> None:
    search = Search(HOME)
    search.discover(SPOOFED)
    assert search.tries(4) == [SPOOFED, HOME, HOME, HOME]


def test_spoofed_address_does_not_hide_valid_ones() -> None:
    search = Search(HOME, NEW)
    search.discover(NEW)
    search.discover(SPOOFED)
    tries = search.tries(5)
    assert tries[:2] == [SPOOFED, NEW]
    assert set(tries[2:]) == {HOME, NEW}


def test_repeated_spoofed_address_gets_only_half_of_the_attempts() -> None:
    search = Search(HOME)
    tries = []
    for _ in range(6):
        search.discover(SPOOFED)
        tries += search.tries(1)
    assert tries == [SPOOFED, HOME] * 3


def test_online_peer_is_not_searched_for() -> None:
    search = Search(HOME, NEW)
    search.discover(SPOOFED)
    search.discover(SPOOFED, machine=3)
    search.online = True
    assert search.tries(3) == []

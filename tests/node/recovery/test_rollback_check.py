"""A rolled-back voter keeps its vote only if most voters were rolled back with it."""

import asyncio
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine import identity as identities
from lms_desktop.node.machine.boots import BootRecord, BootRegistry
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.raft.types import CommitReported
from lms_desktop.node.recovery import rollback_check
from lms_desktop.node.recovery.rollback_check import RollbackCheck
from lms_desktop.protocol.peers import GetRollbackEvidence, RollbackEvidence
from tests.node.recovery.boots import BOOT, IDENTITY, LATER_NONCE, ME
from tests.support.async_tests import async_test
from tests.support.polling import eventually

SECOND, THIRD, WORKSTATION = 2, 3, 4
UNAWARE = RollbackEvidence(BOOT, IDENTITY.nonce, None, majority_rolled_back=False)
ALONE = RollbackEvidence(BOOT + 5, LATER_NONCE, b"entry 20", majority_rolled_back=False)
WITH_MAJORITY = RollbackEvidence(BOOT + 5, LATER_NONCE, b"entry 20", majority_rolled_back=True)


class FakeHost:
    """Stands in for the host and connections of one of three voters, with ten log entries.

    Peers that are missing from `responses` are offline.
    """

    machine, voters, is_voter = ME, (ME, SECOND, THIRD), True

    def __init__(
        self, folder: Path, responses: dict[int, RollbackEvidence], timeouts: Timeouts = DEFAULT_TIMEOUTS
    ) -> None:
        self.timeouts = timeouts
        self._responses = responses
        self.leader: int | None = None
        self.transport, self.boots = self, BootRegistry()
        self.health = SimpleNamespace(clock=SimpleNamespace(has_voter_sample=True))
        self.raft = SimpleNamespace(log=SimpleNamespace(last=SimpleNamespace(index=10)))
        self.ledger = SimpleNamespace(
            machines=lambda: [SimpleNamespace(number=WORKSTATION, active=True)],
            verify_announcement=lambda raw: raw and SimpleNamespace(term=3, index=20),
        )
        self.events: list[CommitReported] = []
        self.step = self.events.append
        self.max_term = 100
        self.restarted = asyncio.Event()
        parts: Any = SimpleNamespace(folder=folder, identity=IDENTITY), self, SimpleNamespace(latest=None)
        self.rollback_check = RollbackCheck(parts[0], parts[1], parts[2], self.restarted.set)

    def on_request(self, _: object, handler: Callable[[int, GetRollbackEvidence], RollbackEvidence]) -> None:
        self._handler = handler

    def on_role_change(self, listener: Callable[[], None]) -> None:
        self._role_changed = listener

    def is_term_plausible(self, term: int) -> bool:
        return term <= self.max_term

    def check_boot(self, sender: int) -> BootRecord | None:
        self.boots.record_rollback(sender, b"an earlier disk's")
        return self.boots.get(sender)

    async def request(self, machine: int, *_: object) -> RollbackEvidence:
        if machine not in self._responses:
            raise PeerError("off", "It is off")
        return self._responses[machine]

    def reports_majority_rollback(self, voter: int) -> bool:
        """Simulate a request from a rolled-back voter, which then restarts with a higher boot counter."""
        self.boots.observe(voter, BootRecord(bytes(16), BOOT, LATER_NONCE))
        evidence = self._handler(voter, GetRollbackEvidence())
        self.boots.observe(voter, BootRecord(bytes(16), BOOT + 1, LATER_NONCE))
        return evidence.majority_rolled_back

    def set_leader(self, leader: int | None) -> None:
        self.leader = leader
        self._role_changed()


def test_consecutive_rolled_back_voters_form_a_majority(tmp_path: Path) -> None:
    peer = FakeHost(tmp_path, {})
    assert not peer.reports_majority_rollback(SECOND)
    assert peer.reports_majority_rollback(THIRD)


def test_rollback_before_the_last_leader_does_not_count(tmp_path: Path) -> None:
    peer = FakeHost(tmp_path, {})
    peer.reports_majority_rollback(SECOND)
    peer.set_leader(SECOND)
    peer.set_leader(None)
    assert not peer.reports_majority_rollback(THIRD)


@pytest.mark.parametrize(
    ("responses", "catches_up"),
    [
        ({THIRD: WITH_MAJORITY}, True),
        ({SECOND: UNAWARE, WORKSTATION: WITH_MAJORITY}, True),
        ({SECOND: UNAWARE, THIRD: ALONE}, False),
        ({WORKSTATION: WITH_MAJORITY}, False),
    ],
    ids=["voter reports it", "workstation and unaware voter", "rolled back alone", "workstation only"],
)
@async_test
async def test_voter_keeps_its_vote_only_after_a_majority_rollback(
    tmp_path: Path, responses: dict[int, RollbackEvidence], catches_up: bool
) -> None:
    timeouts = Timeouts(rollback_leader_wait_s=0, rollback_check_timeout_s=rollback_check.RETRY_DELAY_S)
    machine = FakeHost(tmp_path, responses, timeouts=timeouts)
    machine.rollback_check.start()
    await eventually(lambda: machine.restarted.is_set() or not machine.health.is_checking_rollback)
    await machine.rollback_check.close()
    assert machine.restarted.is_set() is catches_up
    assert identities.read_next_boot(tmp_path) == (WITH_MAJORITY.boot + 1 if catches_up else 1)


@pytest.mark.parametrize(("max_term", "adopted_term"), [(3, 3), (2, 0)], ids=["plausible", "implausible"])
@async_test
async def test_announced_term_is_adopted_only_if_plausible(
    tmp_path: Path, max_term: int, adopted_term: int
) -> None:
    timeouts = Timeouts(rollback_leader_wait_s=0, rollback_check_timeout_s=rollback_check.RETRY_DELAY_S)
    ahead = RollbackEvidence(BOOT, IDENTITY.nonce, b"entry 20", majority_rolled_back=False)
    machine = FakeHost(tmp_path, {WORKSTATION: ahead}, timeouts=timeouts)
    machine.max_term = max_term
    machine.rollback_check.start()
    await eventually(lambda: not machine.health.is_checking_rollback)
    await machine.rollback_check.close()
    assert machine.events == [CommitReported(adopted_term, 20)]

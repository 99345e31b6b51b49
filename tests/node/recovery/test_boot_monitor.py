"""How a node reacts to voters' reports about its boots, honest or not."""

import asyncio
import math
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.node.machine import boots
from lms_desktop.node.machine import identity as identities
from lms_desktop.node.machine.alarms import AlarmRegistry
from lms_desktop.node.machine.boots import BootRegistry
from lms_desktop.node.machine.identity import MachineIdentity
from lms_desktop.node.machine.timeouts import DEFAULT_TIMEOUTS, Timeouts
from lms_desktop.node.recovery.boot_monitor import BootMonitor
from lms_desktop.protocol.peers import KnownBoot
from tests.node.recovery.boots import BOOT, IDENTITY, LATER_NONCE, ME
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S


class FakeVoters:
    """Fake peer connections. `responses` maps each voter to the boot that it knows, or None if offline."""

    def __init__(self, responses: dict[int, int | None]) -> None:
        self.responses = responses
        self.boots = BootRegistry()

    def on_request(self, request_type: int, handler: object) -> None:
        pass

    async def request(self, voter: int, *_rest: object) -> KnownBoot:
        boot = self.responses[voter]
        if boot is None:
            raise PeerError("off", "It is off")
        return KnownBoot(boot, IDENTITY.nonce if boot == BOOT else LATER_NONCE, (), None)


def make_monitor(
    folder: Path,
    responses: dict[int, int | None],
    restart_node: Callable[[], None],
    timeouts: Timeouts = DEFAULT_TIMEOUTS,
) -> BootMonitor:
    host: Any = SimpleNamespace(
        machine=ME, voters=tuple(responses), is_voter=False, leader=2, alarms=AlarmRegistry()
    )
    host.timeouts = timeouts
    host.ledger, host.transport = SimpleNamespace(machines=list), FakeVoters(responses)
    me: Any = SimpleNamespace(folder=folder, identity=IDENTITY)
    rollback_detector: Any = SimpleNamespace(survivor=None)
    return BootMonitor(me, host, rollback_detector, restart_node)


@pytest.mark.parametrize(
    ("responses", "known"),
    [
        ({2: 12, 3: 10, 4: 12}, 12),
        ({2: boots.MAX_BOOT, 3: 10, 4: 12}, 12),
        ({2: BOOT + boots.MAX_BOOT_JUMP + 1, 3: 10, 4: 9}, 10),
        ({2: BOOT + boots.MAX_BOOT_JUMP, 3: 10, 4: 9}, BOOT + boots.MAX_BOOT_JUMP),
    ],
    ids=["all honest", "the highest number", "a jump too far", "the largest jump"],
)
@async_test
async def test_voter_cannot_inflate_the_boot_counter(
    tmp_path: Path, responses: dict[int, int | None], known: int
) -> None:
    restarted = asyncio.Event()
    monitor = make_monitor(tmp_path, responses, restarted.set)
    monitor.start()
    await eventually(restarted.is_set)
    await monitor.close()
    assert identities.read_next_boot(tmp_path) == known + 1


@async_test
async def test_implausible_response_does_not_count_towards_a_majority(tmp_path: Path) -> None:
    restarted = asyncio.Event()
    monitor = make_monitor(tmp_path, {2: boots.MAX_BOOT, 3: 10, 4: None}, restarted.set)
    monitor._accepted_at = asyncio.get_running_loop().time()
    await monitor._poll()
    assert not restarted.is_set()


@async_test
async def test_remaining_voters_decide_when_most_are_gone(tmp_path: Path) -> None:
    timeouts = Timeouts(boot_check_retry_s=0.01, boot_check_quorum_timeout_s=0.1)

    restarted = asyncio.Event()
    monitor = make_monitor(
        tmp_path, {ME: None, 2: 12, 3: 10, 4: None, 5: None}, restarted.set, timeouts=timeouts
    )
    monitor.start()
    await eventually(restarted.is_set)
    await monitor.close()
    assert identities.read_next_boot(tmp_path) == 12 + 1


@async_test
async def test_unconfirmed_boot_rejected_by_the_leader_takes_new_incarnation(tmp_path: Path) -> None:
    timeouts = Timeouts(boot_check_retry_s=0.01, boot_check_quorum_timeout_s=0.1)

    restarted = asyncio.Event()
    monitor = make_monitor(tmp_path, {ME: None, 2: 12, 3: BOOT}, restarted.set, timeouts=timeouts)
    monitor.start()
    await eventually(restarted.is_set)
    await monitor.close()
    after = identities.start_boot(tmp_path, ())
    assert after.boot == 12 + 1
    assert after.incarnation != IDENTITY.incarnation


async def confirmed_monitor(
    folder: Path, restarted: asyncio.Event, timeouts: Timeouts = DEFAULT_TIMEOUTS
) -> tuple[BootMonitor, Any]:
    """Return (monitor, host) for a voter whose boot is known to leader 2 but not to voter 3."""
    monitor = make_monitor(folder, {ME: None, 2: BOOT, 3: 12}, restarted.set, timeouts)
    monitor._accepted_at = math.inf
    await asyncio.wait_for(monitor._poll(), WAIT_S)
    return monitor, monitor._host


@pytest.mark.parametrize("leader", [3, None, 2], ids=["it leads", "nobody leads", "the leader is silent"])
@async_test
async def test_confirmed_boot_restarts_for_a_required_voter(tmp_path: Path, leader: int | None) -> None:
    timeouts = Timeouts(boot_check_quorum_timeout_s=0.1, boot_check_learner_interval_s=0.01)

    restarted = asyncio.Event()
    monitor, host = await confirmed_monitor(tmp_path, restarted, timeouts=timeouts)
    host.leader, host.transport.responses[2] = leader, None
    monitor.start()
    await eventually(restarted.is_set)
    await monitor.close()
    after = identities.start_boot(tmp_path, ())
    assert (after.boot, after.incarnation) == (BOOT + 1, IDENTITY.incarnation)


@pytest.mark.parametrize("leader", [2, ME])
@async_test
async def test_single_voter_cannot_force_a_restart_while_another_leads(tmp_path: Path, leader: int) -> None:
    restarted = asyncio.Event()
    monitor, host = await confirmed_monitor(tmp_path, restarted)
    host.leader = leader
    monitor._accepted_at = -math.inf
    await asyncio.wait_for(monitor._poll(), WAIT_S)
    assert not restarted.is_set()


@async_test
async def test_clone_seen_by_a_minority_is_not_evicted(tmp_path: Path) -> None:
    restarted = asyncio.Event()
    monitor, host = await confirmed_monitor(tmp_path, restarted)
    host.leader, host.transport.responses = None, {2: 12, 3: None}
    monitor._accepted_at = -math.inf
    await asyncio.wait_for(monitor._poll(), WAIT_S)
    assert not restarted.is_set()


def test_largest_allowed_jump_is_accepted_by_voters(tmp_path: Path) -> None:
    before = identities.start_boot(tmp_path, ())
    identities.renew_incarnation(tmp_path, before, above_boot=before.boot + boots.MAX_BOOT_JUMP)
    after = identities.start_boot(tmp_path, ())
    registry = BootRegistry()
    for identity in (before, after):
        run = boots.BootRecord(identity.incarnation, identity.boot, identity.nonce)
        assert registry.observe(ME, run) is boots.BootStatus.NEW


@async_test
async def test_polling_and_saving_survive_a_full_disk(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    timeouts = Timeouts(boot_check_retry_s=0.01, boot_save_interval_s=0.01)

    tries: list[int] = []
    saves: list[int] = []

    def full(folder: Path, identity: MachineIdentity, *, above_boot: int) -> None:
        tries.append(above_boot)
        if len(tries) < 3:
            raise OSError("no space left on device")

    def fail() -> None:
        saves.append(1)
        raise OSError("no space left on device")

    monkeypatch.setattr(identities, "renew_incarnation", full)
    monitor = make_monitor(tmp_path, {2: 12, 3: 12}, lambda: None, timeouts=timeouts)
    monkeypatch.setattr(monitor, "_reset_peer_alarm", fail)
    monitor.start()
    await eventually(lambda: len(tries) == 3 and len(saves) >= 3)
    await monitor.close()

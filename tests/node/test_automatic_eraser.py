"""When the leader purges by itself."""

from itertools import pairwise
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from lms_desktop.node.automatic_eraser import AutomaticEraser
from lms_desktop.node.machine.retention_clock import MAX_STEP_MS, RetentionClock
from lms_desktop.node.machine.runtime import Clock
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.school.audit.audit import Purge
from lms_desktop.school.deadlines import DAY
from lms_desktop.school.home_access.devices import DeviceRevoke
from lms_desktop.school.home_access.settings import AccessSet
from lms_desktop.school.people.erasures import schedule_erasure
from lms_desktop.trust.envelope import Envelope
from lms_desktop.wire import decode
from tests.school.world import ACCESS, ADMIN, MACHINE_A, Classroom, make_grant, seed, signing_key_for
from tests.support.async_tests import async_test

TIMEOUTS = Timeouts()


class Leader:
    """Runs the eraser on a classroom's tables, with clocks that the test sets. No purge commits."""

    def __init__(self, folder: Path) -> None:
        self.classroom = Classroom()
        self.world = self.classroom.world
        self.uptime_ms = DAY
        self.ledger = SimpleNamespace(db=self.world.db, timestamp=self.world.now)
        clock = Clock(lambda: self.uptime_ms, lambda: self.ledger.timestamp)
        self.retention = RetentionClock(folder, clock)
        host = Mock(
            machine=MACHINE_A, ledger=self.ledger, clock=clock, retention=self.retention, timeouts=TIMEOUTS
        )
        me = Mock(cluster=Mock(cluster_id=bytes(32)), identity=Mock(signing=signing_key_for("machine")))
        self.purges: list[tuple[int, tuple[int, ...]]] = []
        self.eraser = AutomaticEraser(me, host, Mock(submit=self._record))

    def _record(self, payloads: list[tuple[Envelope, bytes]]) -> None:
        self.purges += [(self.uptime_ms, decode(Purge, envelope.body).entries) for envelope, _ in payloads]


@pytest.mark.parametrize(("step_ms", "is_jump"), [(MAX_STEP_MS, False), (12 * 365 * DAY, True)])
@async_test
async def test_a_jump_of_the_clock_purges_only_revoked_grants(
    tmp_path: Path, step_ms: int, is_jump: bool
) -> None:
    leader = Leader(tmp_path)
    world = leader.world
    world.accept(ADMIN, AccessSet(ACCESS))
    grants = []
    for label in ("phone", "lost phone"):
        world.accept(leader.classroom.ann, make_grant(label))
        grants.append(world.index)
    world.accept(leader.classroom.ann, DeviceRevoke(seed("lost phone")))
    for _ in range(5):  # past the grants' 30 days
        leader.ledger.timestamp += step_ms
        leader.retention.tick()
    leader.eraser.tick()
    assert leader.purges == [(leader.uptime_ms, tuple(grants[1:] if is_jump else grants))]


def test_a_stream_of_old_content_is_purged_less_and_less_often(tmp_path: Path) -> None:
    leader = Leader(tmp_path)
    schedule_erasure(leader.world.db, 2)

    def intervals_in_an_hour() -> list[float]:
        leader.purges.clear()
        for _ in range(3_600):
            leader.eraser.tick()
            leader.uptime_ms += 1_000
        return [(second[0] - first[0]) / 1_000 for first, second in pairwise(leader.purges)]

    for _ in range(2):
        intervals = intervals_in_an_hour()
        assert intervals == sorted(intervals)
        assert intervals[0] == TIMEOUTS.content_purge_interval_s
        assert intervals[-1] == TIMEOUTS.grant_purge_interval_s
        leader.uptime_ms += DAY

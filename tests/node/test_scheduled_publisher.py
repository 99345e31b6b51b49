"""Scheduled publication on real nodes: which storage node publishes, and when."""

from pathlib import Path

import pytest

from lms_desktop.node.machine.runtime import SYSTEM_CLOCK, Clock
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.school.courses.announcements import Announcement, AnnouncementPublish
from lms_desktop.school.courses.drafts import DraftContent, DraftSave, PublishSchedule, schedule_commitment
from lms_desktop.school.encrypted_items import WrappedKey
from lms_desktop.school.schema import encode_compact
from lms_desktop.trust.item_encryption import wrap_item_key
from lms_desktop.wire import encode
from tests.node.endpoints import now_ms
from tests.node.in_process import InProcessCluster, InProcessNode, SeededSchool, in_process_cluster
from tests.node.outbox.helpers import wait_for_outcome
from tests.support.async_tests import async_test
from tests.support.polling import eventually

pytestmark = pytest.mark.timeout(300)

HOUR_MS = 3_600_000
ANNOUNCEMENT = Announcement("No class", "On Friday.")
NONCE, KEY = bytes([1]) * 32, bytes([2]) * 32


async def schedule(nodes: InProcessCluster, at: int, *storage_nodes: int) -> None:
    """Schedule an announcement, wrapping its key for these storage nodes."""
    school = nodes.school
    author = school.new_session(school.instructor)
    content = encode(DraftContent(AnnouncementPublish.KIND, encode_compact(ANNOUNCEMENT), NONCE, KEY))
    item = school.encrypt(author, "draft", school.course, 0, content, school.course_key, None)
    wrapped_keys = tuple(
        WrappedKey(machine, wrap_item_key(item.key, _curve(school, machine), item.context))
        for machine in storage_nodes
    )
    commitment = schedule_commitment(AnnouncementPublish.KIND, ANNOUNCEMENT, NONCE)
    envelope = school.sign(
        author, DraftSave(school.course, None, item.encrypted, PublishSchedule(at, commitment, wrapped_keys))
    )
    node = await nodes.leader()
    await node.work._dispatcher.submit(envelope.raw, None, "draft")
    await wait_for_outcome(nodes, envelope)


def _curve(school: SeededSchool, machine: int) -> bytes:
    return school.identities[machine].curve.public


def announcements(node: InProcessNode) -> list[tuple[str, int]]:
    """Return (title, author) of each announcement that the node has."""
    sql = "SELECT r.title, r.author FROM school_announcements a JOIN school_revisions r USING (revision)"
    return node.storage.db.execute(sql).fetchall()


async def tick_until_published(nodes: InProcessCluster, *publishers: InProcessNode) -> None:

    def published() -> bool:
        for node in publishers:
            node.work.scheduled_publisher.tick()
        return all(announcements(node) for node in nodes.running.values())

    await eventually(published)


@async_test
async def test_concurrent_publishers_publish_once(tmp_path: Path) -> None:
    timeouts = Timeouts(publish_stagger_s=0.0)
    async with in_process_cluster(tmp_path, timeouts=timeouts) as nodes:
        await schedule(nodes, now_ms(), *nodes.running)
        all_nodes = tuple(nodes.running.values())
        await tick_until_published(nodes, *all_nodes)
        await tick_until_published(nodes, *all_nodes)
        assert {tuple(announcements(node)) for node in all_nodes} == {
            ((ANNOUNCEMENT.title, nodes.school.instructor.number),)
        }


@async_test
async def test_another_key_holder_publishes_if_the_first_is_offline(tmp_path: Path) -> None:
    async with in_process_cluster(tmp_path) as nodes:
        first = await nodes.leader()
        second, third = (node for node in nodes.running.values() if node is not first)
        await schedule(nodes, now_ms(), first.number, second.number)
        await nodes.stop(first.number)
        await nodes.leader()
        third.work.scheduled_publisher.tick()
        assert third.work.scheduled_publisher._task is None
        await tick_until_published(nodes, second)


@async_test
async def test_fast_clock_does_not_publish_early(tmp_path: Path) -> None:
    async with in_process_cluster(tmp_path) as nodes:
        node = await nodes.follower()
        await schedule(nodes, now_ms() + HOUR_MS, node.number)
        node.host.clock = Clock(node.host.clock.monotonic_ms, lambda: SYSTEM_CLOCK.utc_ms() + 2 * HOUR_MS)
        node.host.health.clock.is_in_sync = False
        node.work.scheduled_publisher.tick()
        assert node.work.scheduled_publisher._task is None, (
            "a node that knows its clock is wrong proposes nothing"
        )
        node.host.health.clock.is_in_sync = True

        def is_rejected() -> bool:
            node.work.scheduled_publisher.tick()
            sql = "SELECT 1 FROM school_audit WHERE author = ? AND code <> 0"
            return bool(node.storage.db.execute(sql, (node.number,)).fetchone())

        await eventually(is_rejected)
        assert announcements(node) == []
        assert node.storage.db.execute("SELECT count(*) FROM school_drafts").fetchone() == (1,)

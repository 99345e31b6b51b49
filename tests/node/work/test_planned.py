"""What is planned for a time, on real nodes: which keeper publishes it, and when."""

from pathlib import Path

from lms_desktop.node.machine.loop import SYSTEM, Clock
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.school.announcements import Announcement, AnnouncementPublish
from lms_desktop.school.drafts import DraftKeep, Plan, Unpublished, proof
from lms_desktop.school.schema import packed
from lms_desktop.school.sealed import Slot
from lms_desktop.trust.sealing import make_slot
from lms_desktop.trust.wire import encode
from tests.node.classroom import Classroom, Node, Nodes, classroom
from tests.node.stations import now_ms, until
from tests.node.work.handing_in import everywhere, run

HOUR_MS = 3_600_000
NEWS = Announcement("No class", "On Friday.")
NONCE, KEY = bytes([1]) * 32, bytes([2]) * 32


async def plan(nodes: Nodes, at: int, *keepers: int) -> None:
    """The teacher plans an announcement, and seals its key to these machines."""
    school = nodes.school
    author = school.lane(school.teacher)
    content = encode(Unpublished(AnnouncementPublish.KIND, packed(NEWS), NONCE, KEY))
    item = school.seal(author, "draft", school.course, 0, content, school.course_key, None)
    slots = tuple(Slot(each, make_slot(item.key, _curve(school, each), item.context)) for each in keepers)
    said = proof(AnnouncementPublish.KIND, NEWS, NONCE)
    envelope = school.sign(author, DraftKeep(school.course, None, item.sealed, Plan(at, said, slots)))
    node = await nodes.leader()
    await node.work._delivery.submit(envelope.raw, None, "draft")
    await everywhere(nodes, envelope)


def _curve(school: Classroom, machine: int) -> bytes:
    return school.identities[machine].curve.public


def told(node: Node) -> list[tuple[str, int]]:
    """The announcements that a node has, with their authors."""
    sql = "SELECT r.title, r.author FROM school_announcements a JOIN school_revisions r USING (revision)"
    return node.storage.db.execute(sql).fetchall()


async def ticking(nodes: Nodes, *which: Node) -> None:
    """Let these nodes look at what is due until every node has it."""

    def published() -> bool:
        for node in which:
            node.work.planned.tick()
        return all(told(node) for node in nodes.running.values())

    await until(published)


def test_two_keepers_at_once_publish_it_once(tmp_path: Path) -> None:
    timeouts = Timeouts(publish_stagger_s=0.0)

    async def story() -> None:
        async with classroom(tmp_path, timeouts=timeouts) as nodes:
            await plan(nodes, now_ms(), *nodes.running)
            every = tuple(nodes.running.values())
            await ticking(nodes, *every)
            await ticking(nodes, *every)
            assert {tuple(told(node)) for node in every} == {((NEWS.title, nodes.school.teacher.number),)}

    run(story())


def test_another_publishes_it_where_the_first_is_off_and_none_that_has_no_key(tmp_path: Path) -> None:
    async def story() -> None:
        async with classroom(tmp_path) as nodes:
            first = await nodes.leader()
            second, third = (node for node in nodes.running.values() if node is not first)
            await plan(nodes, now_ms(), first.number, second.number)
            await nodes.stop(first.number)
            await nodes.leader()
            third.work.planned.tick()
            assert third.work.planned._task is None
            await ticking(nodes, second)

    run(story())


def test_a_keeper_whose_clock_is_ahead_publishes_nothing_early(tmp_path: Path) -> None:
    async def story() -> None:
        async with classroom(tmp_path) as nodes:
            node = await nodes.follower()
            await plan(nodes, now_ms() + HOUR_MS, node.number)
            node.host.clock = Clock(node.host.clock.monotonic_ms, lambda: SYSTEM.utc_ms() + 2 * HOUR_MS)
            node.host.fitness.clock.right = False
            node.work.planned.tick()
            assert node.work.planned._task is None, "it knows, and writes nothing into every log"
            node.host.fitness.clock.right = True

            def refused() -> bool:
                node.work.planned.tick()
                sql = "SELECT 1 FROM school_audit WHERE author = ? AND code <> 0"
                return bool(node.storage.db.execute(sql, (node.number,)).fetchone())

            await until(refused)
            assert told(node) == []
            assert node.storage.db.execute("SELECT count(*) FROM school_drafts").fetchone() == (1,)

    run(story())

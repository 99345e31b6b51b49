"""A school to update: its grades, further computers and a steady stream of writes."""

import asyncio
import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from typing import Final, NamedTuple

from lms_desktop.assessment.grading_scheme import GradingScheme, LatePolicy
from lms_desktop.client.machines.machines import create_provisioning_file
from lms_desktop.client.machines.updates import load_update_progress
from lms_desktop.client.session import Session
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.nodes import DemoNode, create_demo_nodes
from lms_desktop.protocol.local import CatchUp, ItemState, NodeStatus
from lms_desktop.school.courses.announcements import Announcement, AnnouncementPublish
from lms_desktop.school.courses.assignments import AssignmentSeen
from lms_desktop.school.revisions import list_revisions
from lms_desktop.system.logs import LOG_FOLDER, NODE_LOG
from tests.e2e.lab import DAY_MS, HOUR_MS, WAIT_S, Classroom, new_assignment, sign_in, submit_file
from tests.support.grades.gradebook import paste, release, set_scheme
from tests.support.polling import eventually
from tests.upgrade.new_app import Desk
from tests.upgrade.next_release import NEXT_RULES, NEXT_VERSION, Release

TOTAL: Final = 7000
"""The first student's total after `grade_late_work`. It is 9000 without the encrypted grading scheme."""


async def grade_late_work(room: Classroom) -> None:
    """Grade an assignment that was overdue when it was published, which the next release forbids."""
    overdue = await new_assignment(room, due_in_ms=-DAY_MS - HOUR_MS)
    (essay := room.school.folder / "essay.txt").write_text("An essay.")
    await submit_file(room.students[0], overdue, essay)
    await room.students[0].send(AssignmentSeen(overdue), label="Seen")  # The next release migrates this row.
    await room.instructor.link.call(CatchUp())
    await set_scheme(room, GradingScheme(late=LatePolicy(1000)))
    await paste(room, "18")
    await release(room, overdue)


async def add_computer(room: Classroom, name: str, *, guest: bool = False) -> DemoNode:
    """Start a provisioned computer of the current release, which closes with the school."""
    (node,) = create_demo_nodes(room.school.folder, (name,))
    room.school.nodes += (node,)
    node.data.mkdir(parents=True)
    await create_provisioning_file(
        room.admin, destination=node.data / PROVISIONING_FILE, label="Library", guests=guest
    )
    await node.restart()
    return node


async def wait_until_in_step(nodes: Sequence[DemoNode]) -> None:
    """Wait until all nodes have a leader and the same state, and check that none has an alarm."""

    async def statuses_in_step() -> list[NodeStatus] | None:
        statuses = await asyncio.gather(*(node.status() for node in nodes))
        is_equal = len({(status.head, status.digest) for status in statuses}) == 1
        return statuses if is_equal and all(status.quorum for status in statuses) else None

    alarms = [status.alarm_text for status in await eventually(statuses_in_step, "the same state")]
    assert not any(alarms), alarms


def has_replayed_for_update(node: DemoNode) -> bool:
    return f"entries for version {NEXT_VERSION}" in (node.data / LOG_FOLDER / NODE_LOG).read_text("utf-8")


async def assert_tables_match_log(node: DemoNode, program: Release) -> None:
    check = await program.check_tables(node)
    assert check.returncode == 0, check.stdout + check.stderr


async def wait_until_outdated(node: DemoNode) -> None:
    """Wait until a node asks for an update, and check that it reports nothing else."""

    async def alarmed() -> NodeStatus | None:
        status = await node.status()
        return status if any(not active.alarm.self_healing for active in status.alarms) else None

    status = await eventually(alarmed, "an alarm")
    assert [active.alarm.value for active in status.alarms] == ["outdated"], status.alarm_text
    assert (status.quorum, status.catch_up_percent) == (False, None), status


async def wait_for_new_rules(session: Session) -> None:
    async def is_upgraded() -> bool:
        return (await load_update_progress(session)).rules_version == NEXT_RULES

    await eventually(is_upgraded, "the next rules version")


class Write(NamedTuple):
    """An acknowledged write, with monotonic times in seconds."""

    node: DemoNode
    record_id: int
    started: float
    ended: float


class Writes:
    """Posts one announcement after another through each of several nodes."""

    def __init__(self, room: Classroom, nodes: Sequence[DemoNode]) -> None:
        self.acknowledged: list[Write] = []
        self._room, self._nodes = room, nodes

    @asynccontextmanager
    async def running(self, interval_s: float) -> AsyncIterator[None]:
        """Write until the block ends. Any failed write cancels it."""
        stop = asyncio.Event()

        async def write(node: DemoNode) -> None:
            session = await sign_in(self._room.school, "ines", node)
            while not stop.is_set():
                started = time.monotonic()
                sent = await session.send(
                    AnnouncementPublish(None, Announcement("News", "Text")), label="News", wait_s=0
                )
                item = await session.wait_for_state(sent.item, until=ItemState.ACCEPTED, timeout_s=WAIT_S)
                assert item.state is ItemState.ACCEPTED, item
                self.acknowledged.append(Write(node, sent.record_id, started, time.monotonic()))
                await asyncio.sleep(interval_s)

        async with asyncio.TaskGroup() as tasks:
            for node in self._nodes:
                tasks.create_task(write(node))
            await self.wait_for_progress()
            yield
            stop.set()

    async def wait_for_progress(self) -> None:
        """Wait until every node has acknowledged a write that started after this call."""
        now, seen = time.monotonic(), len(self.acknowledged)
        names = {node.name for node in self._nodes}
        await eventually(
            lambda: names <= {write.node.name for write in self.acknowledged[seen:] if write.started >= now},
            "a write through every node",
        )

    async def count_lost(self, node: DemoNode) -> int:
        """Return how many acknowledged writes are missing from a node's tables."""
        return sum(
            [not await node.link.query(list_revisions, write.record_id) for write in self.acknowledged]
        )


def instructor_desk(room: Classroom, node: DemoNode | None = None) -> Desk:
    """Return the argument of the functions in `new_app`, by default for the first computer."""
    node, student = node or room.school.nodes[0], room.students[0].person.number
    return Desk(node.data, node.user_data, room.passphrase("omar"), room.course, room.assignment, student)


async def wait_until_held_back_by(session: Session, *names: str) -> None:
    async def matches() -> bool:
        return tuple(row.name for row in (await load_update_progress(session)).holding_back) == names

    await eventually(matches, f"only {names} to be old")

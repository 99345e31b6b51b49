"""A classroom whose nodes have their part in the tutor, with real PDFs and real workers."""

import asyncio
import hashlib
from collections.abc import AsyncIterator, Callable, Coroutine, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from lms_desktop.node.feed.gossip import PERIOD_S, Gossip, Self
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.tutoring.streams import ENDS
from lms_desktop.node.tutoring.tutoring import Tutoring
from lms_desktop.protocol.tutor import Answered, Update
from lms_desktop.school.courses import CourseEnrol
from lms_desktop.school.machines import MachineSet
from lms_desktop.school.materials import FileSet, Material, MaterialPublish
from lms_desktop.school.people import Role
from lms_desktop.trust.asks import Answer, Ask
from lms_desktop.trust.envelope import make_payload
from lms_desktop.trust.manifest import manifest_hash
from lms_desktop.trust.primitives import SigningKey, random_bytes
from lms_desktop.trust.receipts import WorkFile
from tests.node.blobs.files import manifest_of, store_whole
from tests.node.classroom import VOTERS, Classroom, Node, Nodes
from tests.node.ledger_kit import Author
from tests.node.stations import acquaint, now_ms, until
from tests.tutor.pdfs import with_text

HEAPS = (
    "A heap is a tree in which no child is smaller than its parent.",
    "The smallest value of a heap therefore stands at its root.",
    "Taking the smallest value out of a heap of n values takes a number of steps that grows with log n.",
    "A heap is kept in an array: the children of place i stand at places 2i + 1 and 2i + 2.",
)
GRAPHS = (
    "A graph consists of nodes and of edges between them.",
    "Breadth-first search visits the nodes of a graph in the order of their distance from the first one.",
    "Dijkstra's algorithm finds the shortest paths from one node to all others if no edge is negative.",
)
FIRST = 13
"""The number of the first student who joins after the classroom's people; a slip has the next one."""
ON_TOPIC = "Where does the smallest value of a heap stand?"
PATIENT = Timeouts(worker_heartbeat_timeout_s=90.0)
"""On a busy machine a low-priority worker may get no CPU for seconds; that must not restart it."""


class TutoredNode(Node):
    """A running node with its part in the tutor, and gossip, by which machines know that others are there."""

    def start(self, peers: Callable[[Node], None]) -> None:
        super().start(peers)
        self.gossip = Gossip(self.host, lambda: Self("voter", 0, 0))
        self.gossiping = asyncio.create_task(self._gossip())
        self.tutoring.start()

    def tutor(self) -> Tutoring:
        links, school = self.station.links, self.storage.db
        self.tutoring = Tutoring(self.me, school, self.store, links, self.local, now_ms)
        return self.tutoring

    async def _gossip(self) -> None:
        while True:
            self.gossip.tick()
            await asyncio.sleep(PERIOD_S)

    async def stop(self) -> None:
        self.gossiping.cancel()
        await self.tutoring.close()
        await super().stop()

    @property
    def worker(self) -> int | None:
        """The worker's process."""
        return self.tutoring._supervisor.pid

    @property
    def is_ready(self) -> bool:
        """Whether a worker takes questions."""
        return self.tutoring._supervisor.ready is not None


@dataclass
class Lesson:
    """The running nodes, and the course that they teach. `pdf` is its material; `students` are those beside
    Alice and Bob."""

    nodes: Nodes
    pdf: Path
    students: Sequence[Author]

    @property
    def school(self) -> Classroom:
        return self.nodes.school

    def node(self, number: int) -> TutoredNode:
        node = self.nodes.running[number]
        assert isinstance(node, TutoredNode)
        return node

    def start(self, number: int) -> TutoredNode:
        node = TutoredNode(self.nodes.folder / str(number), self.school, number, timeouts=self.nodes.timeouts)
        self.nodes.running[number] = node
        node.start(lambda _: acquaint([each.station for each in self.nodes.running.values()]))
        if (self.nodes.folder / str(number) / "blobs").exists():
            store_whole(node.store, self.pdf.read_bytes(), 1 << 20)
        return node

    def ask(
        self,
        text: str = ON_TOPIC,
        *,
        author: Author | None = None,
        key: SigningKey | None = None,
        course: int | None = None,
        assignment: int = 0,
        time_ms: int | None = None,
        history: Sequence[tuple[str, str]] = (),
        confirmed: bool = False,
        ask_id: bytes | None = None,
    ) -> Ask:
        """A question of Alice's, unless said otherwise."""
        author = author or self.school.alice
        return Ask(
            author=author.number,
            course=self.school.course if course is None else course,
            assignment=assignment,
            ask_id=ask_id or random_bytes(16),
            time_ms=now_ms() if time_ms is None else time_ms,
            text=text,
            history=tuple(history),
            confirmed=confirmed,
        ).sign(self.school.cluster_id, key or author.key)

    def tag(self, machine: int, on: bool = True) -> None:
        """The administrator makes a machine a GPU host, or no longer; applied where it comes."""
        command = MachineSet(machine, None, None, on, False)
        envelope = self.school.sign(self.school.admin, command)
        leader = next(node for node in self.nodes.running.values() if node.host.is_leader)
        leader.host.propose(make_payload(envelope.raw), lambda _: None)


def messages(node: TutoredNode, ask_id: bytes) -> tuple[Update, ...]:
    """What the question has led to so far, as an app on that node reads it."""
    for streams in (node.tutoring.relay.streams, node.tutoring.answering.streams):
        stream = streams.get(ask_id, node.number)
        if stream is not None:
            return stream.after(0)
    return ()


async def ended(node: TutoredNode, ask_id: bytes, seconds: float = 90.0) -> tuple[Update, ...]:
    """All messages of a question, once it has ended; exactly one message ends it."""
    await until(lambda: any(isinstance(each, ENDS) for each in messages(node, ask_id)), seconds)
    found = messages(node, ask_id)
    assert [isinstance(each, ENDS) for each in found].count(True) == 1
    assert isinstance(found[-1], ENDS)
    return found


@asynccontextmanager
async def lesson(
    folder: Path,
    *numbers: int,
    hosts: Sequence[int] = (),
    students: int = 0,
    pages: Sequence[Sequence[str]] = (HEAPS, GRAPHS),
    timeouts: Timeouts = PATIENT,
) -> AsyncIterator[Lesson]:
    """A class with one PDF of these pages, on the nodes of these numbers (all by default)."""
    school = Classroom()
    pdf = with_text(folder / "notes.pdf", pages)
    data = pdf.read_bytes()
    manifest = manifest_of(data, 1 << 20)
    file = WorkFile("notes.pdf", len(data), hashlib.sha256(data).digest())
    school.do(
        school.teacher,
        MaterialPublish(
            school.course, Material("Heaps and graphs", FileSet(manifest_hash(manifest.encode()), (file,)))
        ),
    )
    for host in hosts:
        school.do(school.admin, MachineSet(host, None, None, True, False))
    more = [school.add_person(f"student{row}", Role.STUDENT, FIRST + 2 * row) for row in range(students)]
    if more:
        school.do(school.teacher, CourseEnrol(school.course, tuple(each.number for each in more)))
    made = Lesson(Nodes(folder, school, timeouts), pdf, more)
    for number in numbers or VOTERS:
        made.start(number)
    try:
        await until(lambda: all(node.ledger.applied for node in made.nodes.running.values()))
        yield made
    finally:
        for number in list(made.nodes.running):
            await made.nodes.stop(number)


def run(story: Coroutine[Any, Any, None]) -> None:
    """Run a story, with a deadline."""

    async def bounded() -> None:
        async with asyncio.timeout(570):
            await story

    asyncio.run(bounded())


def answer_in(found: Sequence[Update]) -> Answer:
    """The answer at the end of a question's messages."""
    assert isinstance(found[-1], Answered), found[-1]
    return Answer.parse(found[-1].answer)

"""A test cluster whose nodes run the tutor service, with real PDFs and real workers."""

import asyncio
import hashlib
from collections.abc import AsyncIterator, Callable, Coroutine, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.node.replication.gossip import GOSSIP_INTERVAL_S, Gossip, LocalStatus
from lms_desktop.node.tutoring.service import TutorService
from lms_desktop.node.tutoring.streams import TERMINAL_UPDATES
from lms_desktop.protocol.tutor import AnswerSigned, AnswerUpdate
from lms_desktop.school.courses.courses import CourseEnrol
from lms_desktop.school.courses.materials import FileSet, Material, MaterialPublish
from lms_desktop.school.machines.machines import MachineUpdate
from lms_desktop.school.people.people import Role
from lms_desktop.trust.envelope import encode_payload
from lms_desktop.trust.manifest import manifest_hash
from lms_desktop.trust.primitives import SigningKey, random_bytes
from lms_desktop.trust.receipts import FileEntry
from lms_desktop.trust.tutor_messages import StudyTask, TutorAnswer, TutorQuestion
from tests.node.blobs.files import manifest_of, store_blob
from tests.node.endpoints import connect_all, now_ms
from tests.node.in_process import VOTERS, InProcessCluster, InProcessNode, SeededSchool
from tests.node.log_builder import Author
from tests.support.polling import eventually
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
FIRST_EXTRA_STUDENT = 13
"""The ID of the first extra student. Each invitation uses the following ID."""
ON_TOPIC = "Where does the smallest value of a heap stand?"
LONG_TIMEOUTS = Timeouts(worker_heartbeat_timeout_s=90.0)
"""On a busy machine a low-priority worker may get no CPU for seconds; that must not restart it."""


class TutorNode(InProcessNode):
    """A running node with the tutor service and with gossip for peer discovery."""

    def start(self, connect_peers: Callable[[InProcessNode], None]) -> None:
        super().start(connect_peers)
        self.gossip = Gossip(self.host, lambda: LocalStatus("voter", 0, 0))
        self.gossip_task = asyncio.create_task(self._gossip())
        self.tutoring.start()

    def tutor(self) -> TutorService:
        transport, school = self.endpoint.transport, self.storage.db
        self.tutoring = TutorService(self.local_machine, school, self.store, transport, self.local, now_ms)
        return self.tutoring

    async def _gossip(self) -> None:
        while True:
            self.gossip.tick()
            await asyncio.sleep(GOSSIP_INTERVAL_S)

    async def stop(self) -> None:
        self.gossip_task.cancel()
        await self.tutoring.close()
        await super().stop()

    @property
    def worker_pid(self) -> int | None:
        return self.tutoring._supervisor.pid

    @property
    def is_ready(self) -> bool:
        """Whether a worker is accepting questions."""
        return self.tutoring._supervisor.ready is not None


@dataclass
class TutorCluster:
    """The running nodes and their course. `pdf` is its material; `students` excludes Alice and Bob."""

    nodes: InProcessCluster
    pdf: Path
    students: Sequence[Author]

    @property
    def school(self) -> SeededSchool:
        return self.nodes.school

    def node(self, number: int) -> TutorNode:
        node = self.nodes.running[number]
        assert isinstance(node, TutorNode)
        return node

    def start(self, number: int) -> TutorNode:
        node = TutorNode(self.nodes.folder / str(number), self.school, number, timeouts=self.nodes.timeouts)
        self.nodes.running[number] = node
        node.start(lambda _: connect_all([peer.endpoint for peer in self.nodes.running.values()]))
        if (self.nodes.folder / str(number) / "blobs").exists():
            store_blob(node.store, self.pdf.read_bytes(), 1 << 20)
        return node

    def make_question(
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
        study: StudyTask | None = None,
        question_id: bytes | None = None,
        will_wait: bool = False,
    ) -> TutorQuestion:
        """Return a signed question, by default from Alice."""
        author = author or self.school.alice
        return TutorQuestion(
            author=author.number,
            course=self.school.course if course is None else course,
            assignment=assignment,
            question_id=question_id or random_bytes(16),
            time_ms=now_ms() if time_ms is None else time_ms,
            text=text,
            history=tuple(history),
            confirmed=confirmed,
            study=study,
            will_wait=will_wait,
        ).sign(self.school.cluster_id, key or author.key)

    def set_gpu_host(self, machine: int, enabled: bool = True, *, gets_model: bool | None = None) -> None:
        """Propose a change of a machine's GPU host role, without waiting for the commit."""
        command = MachineUpdate(machine, None, None, enabled, False, gets_model)
        envelope = self.school.sign(self.school.admin, command)
        leader = next(node for node in self.nodes.running.values() if node.host.is_leader)
        leader.host.propose(encode_payload(envelope.raw), lambda _: None)


def updates_for(node: TutorNode, question_id: bytes) -> tuple[AnswerUpdate, ...]:
    """Return a question's updates so far, as an app on that node would see them."""
    for streams in (node.tutoring.relay.streams, node.tutoring.dispatcher.streams):
        stream = streams.get(question_id, node.number)
        if stream is not None:
            return stream.after(0)
    return ()


async def wait_finished(
    node: TutorNode, question_id: bytes, seconds: float = 90.0
) -> tuple[AnswerUpdate, ...]:
    """Wait for a question's single final update, and return all its updates."""
    await eventually(
        lambda: any(isinstance(update, TERMINAL_UPDATES) for update in updates_for(node, question_id)),
        timeout_s=seconds,
    )
    updates = updates_for(node, question_id)
    assert [isinstance(update, TERMINAL_UPDATES) for update in updates].count(True) == 1
    assert isinstance(updates[-1], TERMINAL_UPDATES)
    return updates


@asynccontextmanager
async def tutor_cluster(
    folder: Path,
    *numbers: int,
    hosts: Sequence[int] = (),
    students: int = 0,
    pages: Sequence[Sequence[str]] = (HEAPS, GRAPHS),
    timeouts: Timeouts = LONG_TIMEOUTS,
) -> AsyncIterator[TutorCluster]:
    """Start the numbered nodes (all by default), with a course that has one PDF of `pages`."""
    school = SeededSchool()
    pdf = with_text(folder / "notes.pdf", pages)
    data = pdf.read_bytes()
    manifest = manifest_of(data, 1 << 20)
    file = FileEntry("notes.pdf", len(data), hashlib.sha256(data).digest())
    school.execute(
        school.instructor,
        MaterialPublish(
            school.course, Material("Heaps and graphs", FileSet(manifest_hash(manifest.encode()), (file,)))
        ),
    )
    for host in hosts:
        school.execute(school.admin, MachineUpdate(host, None, None, True, False))
    extra_students = [
        school.add_person(f"student{row}", Role.STUDENT, FIRST_EXTRA_STUDENT + 2 * row)
        for row in range(students)
    ]
    if extra_students:
        school.execute(
            school.instructor, CourseEnrol(school.course, tuple(student.number for student in extra_students))
        )
    cluster = TutorCluster(InProcessCluster(folder, school, timeouts), pdf, extra_students)
    for number in numbers or VOTERS:
        cluster.start(number)
    try:
        await eventually(lambda: all(node.ledger.applied for node in cluster.nodes.running.values()))
        yield cluster
    finally:
        for number in list(cluster.nodes.running):
            await cluster.nodes.stop(number)


def run(scenario: Coroutine[Any, Any, None]) -> None:
    """Run a coroutine with a timeout."""

    async def with_timeout() -> None:
        async with asyncio.timeout(570):
            await scenario

    asyncio.run(with_timeout())


def final_answer(updates: Sequence[AnswerUpdate]) -> TutorAnswer:
    """Parse the answer in the last update."""
    assert isinstance(updates[-1], AnswerSigned), updates[-1]
    return TutorAnswer.parse(updates[-1].answer)

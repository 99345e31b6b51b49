"""Create the demo cluster and populate it with people, courses, submissions and discussions."""

import asyncio
import json
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

from lms_desktop.client import signin
from lms_desktop.client.cohorts import cohorts
from lms_desktop.client.concurrency import run_concurrently
from lms_desktop.client.courses import course, sources
from lms_desktop.client.discussions import discussions
from lms_desktop.client.errors import SignInError
from lms_desktop.client.files.printouts import PrintableInvitation
from lms_desktop.client.machines import machines, setup
from lms_desktop.client.people import people
from lms_desktop.client.people.people import NewPerson
from lms_desktop.client.session import Role, Session
from lms_desktop.client.submissions import submit
from lms_desktop.client.timeouts import UNATTENDED, ClientTimeouts
from lms_desktop.client.tutor import tutor
from lms_desktop.demo.content.gradebook import seed_gradebook
from lms_desktop.demo.content.item_bank import seed_item_bank
from lms_desktop.demo.content.lab_group import ASSISTANT, seed_lab_group
from lms_desktop.demo.content.plan import arrange_weeks, seed_light_week
from lms_desktop.demo.content.programming import seed_programming, start_workspace
from lms_desktop.demo.content.quizzes import seed_quizzes
from lms_desktop.demo.content.rubric import grade_sample
from lms_desktop.demo.encoder_download import EncoderDownload
from lms_desktop.demo.nodes import DEMO_TIMEOUT_S, DemoError, DemoNode, close_nodes, create_demo_nodes
from lms_desktop.i18n import _
from lms_desktop.protocol.local import ItemState
from lms_desktop.resources import resource
from lms_desktop.school import deadlines, limits
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.discussions.discussions import ThreadState
from lms_desktop.trust.keyring import PreparedPassphrase

SCHOOL = "Harbour School"
ZONE = "Europe/Oslo"
NODE_NAMES = ("A", "B", "C")
SEED_CONCURRENCY = 2
"""Small computers have two cores, and each key derivation needs 269 MB."""
_POLL_S = 0.1

ADMINISTRATOR = NewPerson("ines", "Ines Dahl", Role.ADMINISTRATOR)
INSTRUCTOR = NewPerson("omar", "Omar Haddad", Role.INSTRUCTOR)
STUDENTS = (
    NewPerson("mia", "Mia Larsen"),
    NewPerson("yusuf", "Yusuf Demir"),
    NewPerson("zofia", "Zofia Nowak"),
)


@dataclass(frozen=True, slots=True)
class DemoPerson:
    """A demo account and its passphrase."""

    name: str
    username: str
    role: Role
    passphrase: str = field(repr=False)


class DemoSchool:
    """A school whose nodes all run on this computer. Used by the demo launcher and end-to-end tests."""

    prepared_passphrase: PreparedPassphrase | None = None
    """The passphrase of every account. By default, each gets a random one."""

    def __init__(
        self,
        folder: Path,
        names: tuple[str, ...] = NODE_NAMES,
        *,
        command: tuple[str, ...] | None = None,
        timeouts: ClientTimeouts = UNATTENDED,
    ) -> None:
        self.folder = folder
        self.nodes: tuple[DemoNode, ...] = create_demo_nodes(
            folder, names, command=command, timeouts=timeouts
        )
        self.people: list[DemoPerson] = []
        self.encoder_download = EncoderDownload()
        self.after_seed: Callable[[], Awaitable[object]] | None = None
        """The launcher awaits this once the school is populated."""
        self.with_quizzes = True
        """Whether `seed` publishes a quiz with results, an exam and an autograded Python assignment."""
        self.index_timeout_s = 60.0
        """How long `seed` waits for the tutor's index before it skips the sample conversation."""

    def node(self, name: str) -> DemoNode:
        """Return the node with this name."""
        return next(node for node in self.nodes if node.name == name)

    async def kill(self, node: DemoNode) -> int | None:
        """Kill a node to simulate a power cut. Returns its PID, or None if it was not running."""
        return await asyncio.to_thread(node.kill)

    async def restart(self, node: DemoNode) -> None:
        """Start a stopped node and wait until it responds."""
        await node.restart()

    async def status(self, node: DemoNode) -> str:
        """Return "off", "starting" or the node's role, such as "learner", "voter" or "leader"."""
        if not node.is_alive:
            return "off"
        if not node.link.connected:
            return "starting"
        return (await node.status(timeout_s=2.0)).role

    def close(self) -> None:
        """Stop all nodes."""
        close_nodes(self.nodes)

    async def create(self) -> Session:
        """Create the school on the first node and return the administrator's session."""
        first = self.nodes[0]
        first.start()
        await first.wait_until_ready()
        created = await setup.create_school(
            first.link,
            school=SCHOOL,
            zone=ZONE,
            administrator_name=ADMINISTRATOR.name,
            administrator_username=ADMINISTRATOR.username,
            kit=self.folder / "recovery-kit.pdf",
            user_data=first.user_data,
            prepared=self.prepared_passphrase,
        )
        self._record_person(ADMINISTRATOR, created.passphrase)
        return created.session

    async def create_cluster(self) -> Session:
        """Create the school, wait until all nodes are voters and return the administrator's session."""
        administrator = await self.create()
        await self.join_other_nodes(administrator)
        return administrator

    async def join_other_nodes(self, administrator: Session) -> None:
        """Start the nodes after the first, let them join and wait until all are voters."""
        others = self.nodes[1:]
        for node in others:
            node.start()
        file = await machines.create_provisioning_file(
            administrator, destination=self.folder / "provisioning.json"
        )
        await asyncio.gather(*(node.wait_until_ready() for node in others))
        joined = (
            setup.join_school(node.link, provisioning=file, timeout_s=DEMO_TIMEOUT_S) for node in others
        )
        await asyncio.gather(*joined)
        await wait_for_voters(self.nodes)

    async def seed(self, on_progress: Callable[[str], None]) -> None:
        """Create the school with sample people, courses, submissions and grades.

        Each person can sign in as soon as they appear in `people`. The other nodes start late to leave CPU
        time for the first window.

        Args:
            on_progress: Receives a description of each stage.

        Raises:
            ClientError: A step failed or timed out.
        """
        joining: asyncio.Task[None] | None = None
        try:
            on_progress(_("Creating the school on computer A"))
            administrator = await self.create()
            on_progress(_("Adding people"))
            instructor, students = await self.add_people(administrator)
            on_progress(_("Creating courses and connecting computers B and C"))
            joining = asyncio.create_task(self._join_and_host_tutor(administrator))
            seeded: dict[int, tuple[int, int]] = {}

            async def fill(course: tuple[int, dict[str, Any]]) -> None:
                seeded[course[0]] = await self._seed_course(administrator, instructor, students, *course)

            await run_concurrently(enumerate(sample_courses(), start=1), fill, limit=SEED_CONCURRENCY)
            members = [student.person.number for student in students]
            cohort = await cohorts.save_cohort(administrator, title="10A", added=members)
            await cohorts.link_cohort(instructor, course=seeded[1][0], cohort=cohort)
            if self.with_quizzes:
                await seed_quizzes(instructor, students[1:], seeded[1][0], due_in_days(6, "17:00"))
                exercise = await seed_programming(
                    instructor, students[1:], seeded[1][0], due_in_days(8, "17:00"), submit_file
                )
                await start_workspace(students[0], exercise)
                await seed_light_week(instructor, seeded[2][0], due_in_days(4, "17:00"))
                for number, spec in enumerate(sample_courses(), start=1):
                    await arrange_weeks(instructor, seeded[number][0], spec["weeks"])
            await joining
            on_progress(_("Indexing materials and adding sample discussions"))
            await seed_discussions(instructor, students, *seeded[1], self.index_timeout_s)
            for session in (administrator, instructor, *students):
                session.sign_out()
        except TimeoutError as error:
            raise DemoError(
                _("The computers took too long to start."),
                hint=_("Close other programs and start the demo again."),
            ) from error
        finally:
            if joining is not None:
                joining.cancel()

    async def _join_and_host_tutor(self, administrator: Session) -> None:
        """Join the other nodes and host the tutor on the second, so that only one indexes the courses."""
        await self.join_other_nodes(administrator)
        page = await machines.load_overview(administrator, include_tutors=False)
        for node in self.nodes[1:2]:
            host = next(row.machine for row in page.machines if row.name == node.name)
            await machines.set_gpu_host(administrator, machine=host, enabled=True)

    async def add_people(self, administrator: Session) -> tuple[Session, list[Session]]:
        """Add the instructor and the students, and return their sessions on the first node."""
        sessions: dict[str, Session] = {}

        async def add(person: NewPerson) -> None:
            invitation = await people.add_person(administrator, person=person)
            sessions[person.username] = await self.first_sign_in(self.nodes[0], invitation)

        await run_concurrently((INSTRUCTOR, *STUDENTS), add, limit=SEED_CONCURRENCY)
        return sessions[INSTRUCTOR.username], [sessions[student.username] for student in STUDENTS]

    async def first_sign_in(self, node: DemoNode, invitation: PrintableInvitation) -> Session:
        """Accept an invitation on a node, retrying until it has replicated, and add the user to `people`.

        Raises:
            SignInError: The invitation was still not accepted at the timeout.
        """
        deadline = time.monotonic() + DEMO_TIMEOUT_S
        while True:
            try:
                return await self._accept_invitation(node, invitation)
            except SignInError:
                if time.monotonic() > deadline:
                    raise
            await asyncio.sleep(_POLL_S)

    async def _accept_invitation(self, node: DemoNode, invitation: PrintableInvitation) -> Session:
        first = await signin.open_invitation(
            node.link, code=invitation.code, user_data=node.user_data, prepared=self.prepared_passphrase
        )
        session = await first.publish()
        self._record_person(
            NewPerson(invitation.username, invitation.name, invitation.role), first.passphrase
        )
        return session

    async def _seed_course(
        self,
        administrator: Session,
        instructor: Session,
        students: list[Session],
        number: int,
        spec: dict[str, Any],
    ) -> tuple[int, int]:
        """Populate one course and return the IDs of the course and its first assignment."""
        code = f"{''.join(word[0] for word in spec['title'].split()).upper()}-{number}"
        course_id = (
            await course.create_course(instructor, Course(spec["title"], code, spec["text"], spec["colour"]))
        ).record_id
        student_ids = tuple(student.person.number for student in students)
        await course.enrol(instructor, course=course_id, students=student_ids)
        for material in spec["materials"]:
            await course.add_material(
                instructor,
                course=course_id,
                content=Material(material["title"]),
                paths=[resource("courses", material["file"])],
            )
        if number == 2:
            invitation = await people.add_person(administrator, person=ASSISTANT)
            assistant = await self.first_sign_in(self.nodes[0], invitation)
            await seed_lab_group(instructor, course_id, assistant.person.number, student_ids[:2])
            assistant.sign_out()
        assignments = []
        for index, assignment in enumerate(spec["assignments"]):
            sent = await course.add_assignment(
                instructor,
                course=course_id,
                paths=[resource("courses", assignment["file"])],
                content=Assignment(
                    assignment["title"],
                    assignment["text"],
                    None,
                    due_in_days(assignment["due_in_days"], assignment["due_at"]),
                    instructor.zone,
                    assignment["points"] * 100,
                ),
            )
            assignments.append(sent.record_id)
            for student, sample in zip(students, assignment["samples"], strict=False):
                await submit_file(student, sent.record_id, resource("courses", sample))
            if number == 1 and index == 0:
                await grade_sample(instructor, course_id, sent.record_id, students[0].person.number)
        if number == 1:
            await seed_gradebook(instructor, course_id, student_ids)
            await seed_item_bank(instructor, course_id, due_in_days(14, "12:00"))
        return course_id, assignments[0]

    def _record_person(self, person: NewPerson, passphrase: str) -> None:
        self.people.append(DemoPerson(person.name, person.username, person.role, passphrase))


async def submit_file(session: Session, assignment: int, path: Path) -> None:
    """Submit a file as a student and wait until it is accepted."""
    checked = await submit.prepare_submission(session, assignment=assignment, paths=[path])
    item = await submit.submit_files(session, assignment=assignment, prepared=checked)
    await submit.wait_for_submission(session, item=item, until=ItemState.ACCEPTED)


async def wait_for_voters(nodes: tuple[DemoNode, ...], *, timeout_s: float = DEMO_TIMEOUT_S) -> None:
    """Wait until all nodes are voters and agree on the leader. Raises TimeoutError after `timeout_s`."""
    async with asyncio.timeout(timeout_s):
        while True:
            statuses = [await node.status() for node in nodes]
            leaders = [status for status in statuses if status.role == "leader"]
            if len(leaders) == 1 and all(
                status.role in ("leader", "voter") and status.leader == leaders[0].leader
                for status in statuses
            ):
                return
            await asyncio.sleep(_POLL_S)


def due_in_days(days: int, clock: str) -> int:
    """Return Unix milliseconds for the time `clock` ("HH:MM", school time zone) `days` from today."""
    today = datetime.now(deadlines.load_zone(ZONE)).date()
    hour, minute = map(int, clock.split(":"))
    at = datetime.combine(today + timedelta(days=days), datetime.min.time()).replace(hour=hour, minute=minute)
    return deadlines.from_local(at, ZONE)


def sample_courses() -> list[dict[str, Any]]:
    """Return the bundled courses as `courses.json` describes them."""
    document = json.loads(resource("courses", "courses.json").read_text("utf-8"))
    courses: list[dict[str, Any]] = document["courses"]
    return courses


# Sample questions

TUTOR_QUESTION = "Why does the range never shrink if I write low = middle?"
UNANSWERED_QUESTION = "I see now why it never ends, but which of the two lines do I change in question 2?"
PRIVATE_QUESTION = "My list has an even number of elements. Which one is the middle?"
REPLY = "Either works if you stay with it; the chapter takes the lower one. See the page."
PUBLIC_QUESTION = "Do we lose points for a trace written by hand?"
CLASS_TITLE = "May the trace be written by hand?"
CLASS_ANSWER = "Yes. Scan or photograph it so that every number is legible, and submit one PDF."


async def seed_discussions(
    instructor: Session, students: list[Session], course: int, assignment: int, index_timeout_s: float
) -> None:
    """Create one tutor conversation and three discussion threads, one of them unanswered."""
    mia, yusuf, zofia = students[:3]
    private_thread = await discussions.ask_instructor(
        yusuf, course=course, assignment=assignment, text=PRIVATE_QUESTION
    )
    public_thread = await discussions.ask_instructor(
        zofia, course=course, assignment=assignment, text=PUBLIC_QUESTION
    )
    await _wait_for_threads(instructor, course, 2)
    first = next(row for row in await sources.list_documents(instructor, course=course) if row.files)
    page = sources.Source(first.document, 2, "")
    await discussions.post_reply(instructor, question=private_thread.record_id, text=REPLY, pages=(page,))
    await discussions.publish_class_answer(
        instructor,
        course=course,
        assignment=assignment,
        question=public_thread.record_id,
        title=CLASS_TITLE,
        text=CLASS_ANSWER,
    )
    try:
        conversation, pages = await _ask_tutor(mia, course, assignment, index_timeout_s)
    except TimeoutError:  # indexing is slow; skip the sample conversation
        conversation, pages = None, ()
    await discussions.ask_instructor(
        mia,
        course=course,
        assignment=assignment,
        text=UNANSWERED_QUESTION,
        conversation=conversation,
        pages=pages,
    )


async def _wait_for_threads(instructor: Session, course: int, count: int) -> None:
    async with asyncio.timeout(DEMO_TIMEOUT_S):
        while True:
            cards = await discussions.list_course_threads(instructor, course=course)
            if sum(card.state is ThreadState.UNANSWERED for card in cards) == count:
                return
            await asyncio.sleep(_POLL_S)


async def _ask_tutor(
    student: Session, course: int, assignment: int, index_timeout_s: float
) -> tuple[bytes | None, tuple[sources.Source, ...]]:
    """Wait for indexing, ask the sample question and return the conversation ID and cited pages.

    Returns (None, ()) if the tutor is unavailable. Raises TimeoutError if indexing takes too long.
    """
    async with asyncio.timeout(index_timeout_s):
        while (state := (await tutor.get_tutor_state(student, course=course)).state) != "ready":
            if state == "down":
                return None, ()
            await asyncio.sleep(_POLL_S)
    conversation = tutor.new_conversation_id()
    updates = tutor.ask(
        student, course=course, assignment=assignment, conversation=conversation, text=TUTOR_QUESTION
    )
    async for update in updates:
        if isinstance(update, tutor.TutorAnswered):
            return conversation, update.exchange.sources[: limits.MAX_CITATIONS]
    return None, ()

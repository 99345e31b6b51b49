"""A cluster on this computer, with an account for each role. Subclasses give it content."""

import asyncio
import json
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

from lms_desktop.client.concurrency import run_concurrently
from lms_desktop.client.connection.timeouts import UNATTENDED, ClientTimeouts
from lms_desktop.client.errors import SignInError
from lms_desktop.client.files.printouts import PrintableInvitation
from lms_desktop.client.machines import machines, setup
from lms_desktop.client.people import people
from lms_desktop.client.people.people import NewPerson
from lms_desktop.client.session import Role, Session
from lms_desktop.client.signin import signin
from lms_desktop.demo.encoder_download import EncoderDownload
from lms_desktop.demo.nodes import DEMO_TIMEOUT_S, DemoError, DemoNode, close_nodes, create_demo_nodes
from lms_desktop.i18n import _
from lms_desktop.resources import resource
from lms_desktop.school import deadlines
from lms_desktop.trust.keyring import PreparedPassphrase

SCHOOL = "Harbour School"
ZONE = "Europe/Oslo"
NODE_NAMES = ("A", "B", "C")
SEED_CONCURRENCY = 2
"""How many accounts are set up at once. Small computers have two cores, and a key derivation needs 269 MB."""
_POLL_S = 0.1

ADMINISTRATOR = NewPerson("ines", "Ines Dahl", Role.ADMINISTRATOR)
INSTRUCTOR = NewPerson("omar", "Omar Haddad", Role.INSTRUCTOR)
STUDENTS = (
    NewPerson("mia", "Mia Larsen"),
    NewPerson("yusuf", "Yusuf Demir"),
    NewPerson("zofia", "Zofia Nowak"),
)


@dataclass(slots=True)
class DemoPerson:
    """A demo account and its current passphrase."""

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
        self.has_courses = False
        """Set before `seed` returns once there is enough content for people to start signing in."""
        self.sample_work_index = 0
        """The log index at which the sample submissions and grades end.

        The tour ignores entries up to here, so that it does not take sample work for the user's. It stays 0
        in a school that adds no work after setting `has_courses`.
        """
        self.encoder_download = EncoderDownload()
        self.after_seed: Callable[[], Awaitable[object]] | None = None
        """The launcher awaits this once the school is populated."""
        self.seed_error: Exception | None = None
        """Why the launcher could not populate the school."""

    def node(self, name: str) -> DemoNode:
        """Return the node with this name."""
        return next(node for node in self.nodes if node.name == name)

    async def kill(self, node: DemoNode) -> int | None:
        """Kill a node to simulate a power cut. Returns its PID, or None if it was not running."""
        return await asyncio.to_thread(node.kill)

    async def restart(self, node: DemoNode) -> None:
        """Start a stopped node and wait until it responds."""
        await node.restart()

    def close(self) -> None:
        """Stop all nodes."""
        close_nodes(self.nodes)

    async def open_session(self, person: DemoPerson, node: DemoNode) -> Session:
        """Sign a person in without a window. Raises `ClientError`."""
        return await signin.sign_in(
            node.link, username=person.username, passphrase=person.passphrase, user_data=node.user_data
        )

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

    async def confirm_storage_nodes(self, administrator: Session) -> None:
        """Confirm the nodes that became storage nodes by themselves, as the Computers page asks."""
        overview = await machines.load_overview(administrator, include_tutors=False)
        for row in overview.unconfirmed_storage:
            await machines.set_storage_node(administrator, machine=row.machine, storage_node=True)

    async def seed(self, on_progress: Callable[[str], None]) -> None:
        """Create the school with its people and content. It can be cancelled at any point.

        Each person can sign in as soon as they appear in `people`.

        Args:
            on_progress: Receives a description of each stage.

        Raises:
            ClientError: A step failed or timed out.
        """
        try:
            await self._populate(on_progress)
        except TimeoutError as error:
            raise DemoError(
                _("The computers took too long to start."),
                hint=_("Close other programs and start the demo again."),
            ) from error

    async def ask_sample_questions(self) -> None:
        """Add the content's tutor conversations, if it has any. Call it after `seed`, in the background."""

    async def _populate(self, on_progress: Callable[[str], None]) -> None:
        on_progress(_("Creating the school on computer A"))
        administrator = await self.create_cluster()
        await self.confirm_storage_nodes(administrator)
        on_progress(_("Adding people"))
        instructor, students = await self.add_people(administrator)
        await self._add_courses(administrator, instructor, students, on_progress)
        for session in (administrator, instructor, *students):
            session.sign_out()

    async def _add_courses(
        self,
        administrator: Session,
        instructor: Session,
        students: list[Session],
        on_progress: Callable[[str], None],
    ) -> None:
        """Subclasses add their content here."""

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

    def _record_person(self, person: NewPerson, passphrase: str) -> None:
        self.people.append(DemoPerson(person.name, person.username, person.role, passphrase))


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

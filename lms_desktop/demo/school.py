"""The demo's school: founded on the first seat, joined by the others, seeded with two courses and people."""

import asyncio
import json
import time
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any

from lms_desktop.client import signin
from lms_desktop.client.concurrency import for_each
from lms_desktop.client.courses import course, sources
from lms_desktop.client.errors import SignInFailed
from lms_desktop.client.files.documents import Slip
from lms_desktop.client.files.roster import NewPerson
from lms_desktop.client.grading import grading
from lms_desktop.client.machines import machines, setup
from lms_desktop.client.people import people
from lms_desktop.client.questions import questions, tutor
from lms_desktop.client.session import Role, Session
from lms_desktop.client.timeouts import UNATTENDED, ClientTimeouts
from lms_desktop.client.work import submit
from lms_desktop.demo.seats import PATIENCE_S, DemoError, Seat, close_seats, make_seats
from lms_desktop.protocol.local import ItemState
from lms_desktop.resources import resource
from lms_desktop.school import deadlines, limits
from lms_desktop.school.assignments import Assignment
from lms_desktop.school.courses import Course
from lms_desktop.school.materials import Material
from lms_desktop.school.questions import QuestionState
from lms_desktop.translation import _

SCHOOL = "Harbour School"
ZONE = "Europe/Oslo"
SEATS = ("A", "B", "C")
SIDE_BY_SIDE = 2
"""People, or courses, made at once: small computers have two cores, and a passphrase's key takes 269 MB."""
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
    """Somebody of the demo, with the passphrase that only they would know."""

    name: str
    login: str
    role: Role
    passphrase: str = field(repr=False)


class DemoSchool:
    """Three machines and a school on them; what the seat chooser shows and does."""

    def __init__(
        self,
        folder: Path,
        names: tuple[str, ...] = SEATS,
        *,
        command: tuple[str, ...] | None = None,
        timeouts: ClientTimeouts = UNATTENDED,
    ) -> None:
        self.folder = folder
        self.seats: tuple[Seat, ...] = make_seats(folder, names, command=command, timeouts=timeouts)
        self.people: list[DemoPerson] = []
        self.indexing_s = 60.0
        """How long `seed` waits for the tutor's index before it skips the sample conversation."""

    def seat(self, name: str) -> Seat:
        """The seat of that name."""
        return next(seat for seat in self.seats if seat.name == name)

    async def kill(self, seat: Seat) -> int | None:
        """Cut the power of a machine; returns the process id."""
        return await asyncio.to_thread(seat.kill)

    async def restart(self, seat: Seat) -> None:
        """Switch a machine on again and wait until it answers."""
        await seat.restart()

    async def status(self, seat: Seat) -> str:
        """What the machine is at present: off, starting, learner, voter, leader, ..."""
        if not seat.alive:
            return "off"
        if not seat.link.connected:
            return "starting"
        return (await seat.status(timeout_s=2.0)).role

    def close(self) -> None:
        """Stop every machine."""
        close_seats(self.seats)

    async def begin(self) -> Session:
        """Found the school on the first seat; its administrator can sign in there from then on."""
        first = self.seats[0]
        first.start()
        await first.ready()
        founded = await setup.create_school(
            first.link,
            school=SCHOOL,
            zone=ZONE,
            administrator_name=ADMINISTRATOR.name,
            administrator_login=ADMINISTRATOR.login,
            kit=self.folder / "recovery-kit.pdf",
            user_data=first.user_data,
        )
        self._add(ADMINISTRATOR, founded.passphrase)
        return founded.session

    async def found(self) -> Session:
        """Found the school on the first seat, let the others join, and wait until all vote."""
        administrator = await self.begin()
        await self._let_join(administrator)
        return administrator

    async def _let_join(self, administrator: Session) -> None:
        others = self.seats[1:]
        for seat in others:
            seat.start()
        file = await machines.make_provisioning(administrator, destination=self.folder / "provisioning.json")
        await asyncio.gather(*(seat.ready() for seat in others))
        joined = (setup.join_school(seat.link, provisioning=file, timeout_s=PATIENCE_S) for seat in others)
        await asyncio.gather(*joined)
        await wait_for_voters(self.seats)

    async def seed(self, say: Callable[[str], None]) -> None:
        """Fill the school: people of each role, two courses with their PDFs, work handed in and graded.

        Whoever is one of `people` can sign in at once, while the rest comes; `say` is told what is next. The
        other machines start last, so that the first window at A finds processors free. Raises ClientError.
        """
        joining: asyncio.Task[None] | None = None
        try:
            say(_("Founding the school on machine A"))
            administrator = await self.begin()
            say(_("Adding people"))
            instructor, students = await self.add_people(administrator)
            say(_("Filling two courses; machines B and C join"))
            joining = asyncio.create_task(self._join_and_read(administrator))
            talked_of: dict[int, tuple[int, int]] = {}

            async def fill(course: tuple[int, dict[str, Any]]) -> None:
                talked_of[course[0]] = await self._seed_course(instructor, students, *course)

            await for_each(enumerate(sample_courses(), start=1), fill, at_once=SIDE_BY_SIDE)
            await joining
            say(_("The tutor reads the pages; questions are asked and answered"))
            await talk(instructor, students, *talked_of[1], self.indexing_s)
            for session in (administrator, instructor, *students):
                session.sign_out()
        except TimeoutError as error:
            raise DemoError(
                _("The machines took too long to get ready."),
                next_step=_("Close other programs that keep this computer busy, and start the demo again."),
            ) from error
        finally:
            if joining is not None:
                joining.cancel()

    async def _join_and_read(self, administrator: Session) -> None:
        """Let the others join. The second reads the courses for all: three that do keep one computer busy."""
        await self._let_join(administrator)
        page = await machines.machines_page(administrator, ask_tutor=False)
        for seat in self.seats[1:2]:
            host = next(row.machine for row in page.machines if row.name == seat.name)
            await machines.set_gpu_host(administrator, machine=host, on=True)

    async def add_people(self, administrator: Session) -> tuple[Session, list[Session]]:
        """Add the instructor and the students, and sign them in at the first seat."""
        sessions: dict[str, Session] = {}

        async def add(person: NewPerson) -> None:
            slip = await people.add_person(administrator, person=person)
            sessions[person.login] = await self.first_sign_in(self.seats[0], slip)

        await for_each((INSTRUCTOR, *STUDENTS), add, at_once=SIDE_BY_SIDE)
        return sessions[INSTRUCTOR.login], [sessions[student.login] for student in STUDENTS]

    async def first_sign_in(self, seat: Seat, slip: Slip) -> Session:
        """Use a slip at a seat, once it has reached that machine; the person is then one of `people`.

        Raises SignInFailed when it does not work there.
        """
        give_up = time.monotonic() + PATIENCE_S
        while True:
            try:
                return await self._use_slip(seat, slip)
            except SignInFailed:
                if time.monotonic() > give_up:
                    raise
            await asyncio.sleep(_POLL_S)

    async def _use_slip(self, seat: Seat, slip: Slip) -> Session:
        first = await signin.open_invitation(seat.link, words=slip.words, user_data=seat.user_data)
        session = await first.publish()
        self._add(NewPerson(slip.login, slip.name, slip.role), first.passphrase)
        return session

    async def _seed_course(
        self,
        instructor: Session,
        students: list[Session],
        number: int,
        text: dict[str, Any],
    ) -> tuple[int, int]:
        """Fill one course; returns its reference, and that of its first assignment."""
        code = f"{''.join(word[0] for word in text['title'].split()).upper()}-{number}"
        made = (await course.create_course(instructor, Course(text["title"], code, text["text"]))).made
        everyone = tuple(student.person.number for student in students)
        await course.enrol(instructor, course=made, students=everyone)
        for material in text["materials"]:
            await course.add_material(
                instructor,
                course=made,
                content=Material(material["title"]),
                paths=[resource("courses", material["file"])],
            )
        assignments = []
        for place, assignment in enumerate(text["assignments"]):
            sent = await course.add_assignment(
                instructor,
                course=made,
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
            assignments.append(sent.made)
            for student, sample in zip(students, assignment["samples"], strict=False):
                await hand_in(student, sent.made, resource("courses", sample))
            if number == 1 and place == 0:
                await self._grade_one(instructor, sent.made, students[0])
        return made, assignments[0]

    async def _grade_one(self, instructor: Session, assignment: int, student: Session) -> None:
        room = await grading.grading_room(instructor, assignment=assignment)
        row = next(row for row in room.rows if row.student == student.person.number)
        await grading.save_draft(
            instructor,
            assignment=assignment,
            row=row,
            points=room.row.content.points * 9 // 10,
            feedback="A clear trace. In question 2 say why the loop ends.",
        )
        preview = await grading.release_preview(instructor, assignment=assignment)
        await grading.release(instructor, preview=preview)

    def _add(self, person: NewPerson, passphrase: str) -> None:
        self.people.append(DemoPerson(person.name, person.login, person.role, passphrase))


async def hand_in(session: Session, assignment: int, path: Path) -> None:
    """Hand in a file as a student and wait until it is accepted."""
    checked = await submit.check(session, assignment=assignment, paths=[path])
    item = await submit.submit(session, assignment=assignment, checked=checked)
    await submit.follow(session, item=item, until=ItemState.ACCEPTED)


async def wait_for_voters(seats: tuple[Seat, ...], *, timeout_s: float = PATIENCE_S) -> None:
    """Wait until all machines vote, one of them leads, and all know which. Raises TimeoutError."""
    async with asyncio.timeout(timeout_s):
        while True:
            roles = [await seat.status() for seat in seats]
            leading = [status for status in roles if status.role == "leader"]
            if len(leading) == 1 and all(
                status.role in ("leader", "voter") and status.leader == leading[0].leader for status in roles
            ):
                return
            await asyncio.sleep(_POLL_S)


def due_in_days(days: int, clock: str) -> int:
    """A due time in UTC ms: so many days from today at a clock time of the school."""
    today = datetime.now(deadlines.zone(ZONE)).date()
    hour, minute = map(int, clock.split(":"))
    at = datetime.combine(today + timedelta(days=days), datetime.min.time()).replace(hour=hour, minute=minute)
    return deadlines.from_local(at, ZONE)


def sample_courses() -> list[dict[str, Any]]:
    """Return the bundled courses as `courses.json` describes them."""
    document = json.loads(resource("courses", "courses.json").read_text("utf-8"))
    courses: list[dict[str, Any]] = document["courses"]
    return courses


# --- what was asked: the tutor, and the instructor, who has answered all but one ---

ASKED = "Why does the range never shrink if I write low = middle?"
UNANSWERED = "I see now why it never ends, but which of the two lines do I change in question 2?"
TO_ONE = "My list has an even number of elements. Which one is the middle?"
REPLY = "Either works if you stay with it; the chapter takes the lower one. See the page."
TO_ALL = "Do we lose points for a trace written by hand?"
CLASS_TITLE = "May the trace be written by hand?"
CLASS_ANSWER = "Yes. Scan or photograph it so that every number can be read, and hand in one PDF."


async def talk(
    instructor: Session, students: list[Session], course: int, assignment: int, indexing_s: float
) -> None:
    """Ask and answer on an assignment of a course: the tutor once, the instructor three times."""
    mia, yusuf, zofia = students[:3]
    to_one = await questions.ask_instructor(yusuf, course=course, assignment=assignment, text=TO_ONE)
    to_all = await questions.ask_instructor(zofia, course=course, assignment=assignment, text=TO_ALL)
    await _arrived(instructor, course, 2)
    first = (await sources.documents(instructor, course=course))[0]
    page = sources.Source(first.document, 2, "")
    await questions.reply(instructor, question=to_one.made, text=REPLY, pages=(page,))
    await questions.answer_class(
        instructor,
        course=course,
        assignment=assignment,
        question=to_all.made,
        title=CLASS_TITLE,
        text=CLASS_ANSWER,
    )
    try:
        conversation, pages = await _ask_tutor(mia, course, assignment, indexing_s)
    except TimeoutError:  # a slow computer: the tutor goes on reading, and the school opens without that
        conversation, pages = None, ()
    await questions.ask_instructor(
        mia,
        course=course,
        assignment=assignment,
        text=UNANSWERED,
        conversation=conversation,
        pages=pages,
    )


async def _arrived(instructor: Session, course: int, count: int) -> None:
    async with asyncio.timeout(PATIENCE_S):
        while True:
            cards = await questions.course_questions(instructor, course=course)
            if sum(card.state is QuestionState.UNANSWERED for card in cards) == count:
                return
            await asyncio.sleep(_POLL_S)


async def _ask_tutor(
    student: Session, course: int, assignment: int, indexing_s: float
) -> tuple[bytes | None, tuple[sources.Source, ...]]:
    """Ask once the course has been read; returns conversation and quoted pages.

    There are none where the tutor cannot run. Raises TimeoutError if indexing exceeds `indexing_s`.
    """
    async with asyncio.timeout(indexing_s):
        while (state := (await tutor.state(student, course=course)).state) != "ready":
            if state == "down":
                return None, ()
            await asyncio.sleep(_POLL_S)
    conversation = tutor.new_conversation()
    asking = tutor.ask(student, course=course, assignment=assignment, conversation=conversation, text=ASKED)
    async for update in asking:
        if isinstance(update, tutor.TutorAnswered):
            return conversation, update.exchange.sources[: limits.CITATIONS]
    return None, ()

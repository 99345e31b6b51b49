"""The windowed demo's school: one class in the sixth week of term."""

import asyncio
from collections.abc import Callable, Sequence
from pathlib import Path

from lms_desktop.client.cohorts import cohorts
from lms_desktop.client.courses.course import create_course, enrol
from lms_desktop.client.machines import machines
from lms_desktop.client.people import people
from lms_desktop.client.people.people import NewPerson
from lms_desktop.client.session import Session
from lms_desktop.client.timeouts import UNATTENDED, ClientTimeouts
from lms_desktop.demo.clock import PastClock
from lms_desktop.demo.content import algorithms, biology, discussions, reading
from lms_desktop.demo.content.lab_group import ASSISTANT
from lms_desktop.demo.content.people import CLASS, CLASS_TITLE, NEWCOMER, PASSPHRASE
from lms_desktop.demo.content.term import Classroom, PastSession, Term
from lms_desktop.demo.nodes import DemoError
from lms_desktop.demo.school import INSTRUCTOR, NODE_NAMES, DemoSchool
from lms_desktop.demo.tutoring import host_tutor
from lms_desktop.i18n import _
from lms_desktop.system.subprocesses import subprocess_command


class WeekSixSchool(DemoSchool):
    """Plays five weeks of lessons on the first node, whose clock starts in the past. Then the others join."""

    prepared_passphrase = PASSPHRASE

    def __init__(
        self,
        folder: Path,
        names: tuple[str, ...] = NODE_NAMES,
        *,
        timeouts: ClientTimeouts = UNATTENDED,
        tutor_timeout_s: float = 60.0,
    ) -> None:
        """`seed` skips the questions that the tutor has not answered within `tutor_timeout_s`."""
        super().__init__(folder, names, timeouts=timeouts)
        self._tutor_timeout_s = tutor_timeout_s
        first = self.nodes[0]
        clock_file = first.folder / "clock"
        self._clock = PastClock(clock_file, Term.start_ms())
        self._ordinary_command = first.command
        first.command = tuple(subprocess_command("demo-node", str(clock_file)))

    async def _populate(self, on_progress: Callable[[str], None]) -> None:
        """The class comes first, then its work, the other nodes and the tutor."""
        administrator, classroom = await self._seed_past(on_progress)
        on_progress(_("Connecting computers B and C"))
        await self.join_other_nodes(administrator)
        await self._assign_machine_roles(administrator)
        on_progress(_("Indexing materials and adding sample discussions"))
        await discussions.ask_tutor_questions(classroom, self._tutor_timeout_s)
        for session in (administrator, classroom.instructor, *classroom.students.values()):
            session.sign_out()

    async def _seed_past(self, on_progress: Callable[[str], None]) -> tuple[Session, Classroom]:
        """Play the term until today. Return the administrator's session and the class's main course."""
        try:
            on_progress(_("Creating the school on computer A"))
            administrator = await self.create()
            on_progress(_("Adding people"))
            instructor, *students = await self._add_accounts(administrator, (INSTRUCTOR, *CLASS))
            classroom = await self._create_class(administrator, instructor, students)
            on_progress(_("Adding six weeks of work"))
            term = Term(self._clock)
            algorithms.schedule(term, classroom)
            discussions.schedule(term, classroom)
            reading.schedule(term, classroom)
            (assistant,) = await self._add_accounts(administrator, (ASSISTANT,))
            assistant.sign_out()
            biology.schedule(term, await self._create_elective(classroom), assistant.person.number)
            await term.play()
        finally:
            self._clock.catch_up()
            self.nodes[0].command = self._ordinary_command
        await people.add_person(administrator, person=NEWCOMER)
        return administrator, classroom

    async def _add_accounts(self, administrator: Session, new: Sequence[NewPerson]) -> list[Session]:
        """Invite people in one batch, let each accept, and return their sessions in the same order."""
        invited = await people.add_people(
            administrator, people=new, on_progress=lambda _done: None, should_stop=lambda: False
        )
        if len(invited.invitations) < len(new):
            raise DemoError(invited.failure or invited.rejected[0][1])
        sessions = await asyncio.gather(
            *(self.first_sign_in(self.nodes[0], invitation) for invitation in invited.invitations)
        )
        return [PastSession(session, self.nodes[0].user_data, self._clock) for session in sessions]

    async def _create_class(
        self, administrator: Session, instructor: Session, students: Sequence[Session]
    ) -> Classroom:
        members = [student.person.number for student in students]
        cohort = await cohorts.save_cohort(administrator, title=CLASS_TITLE, added=members)
        course = (await create_course(instructor, algorithms.COURSE)).record_id
        await cohorts.link_cohort(instructor, course=course, cohort=cohort)
        return Classroom(course, instructor, {student.person.username: student for student in students})

    async def _create_elective(self, main: Classroom) -> Classroom:
        students = {username: main.students[username] for username in biology.STUDENTS}
        course = (await create_course(main.instructor, biology.COURSE)).record_id
        members = tuple(student.person.number for student in students.values())
        await enrol(main.instructor, course=course, students=members)
        return Classroom(course, main.instructor, students)

    async def _assign_machine_roles(self, administrator: Session) -> None:
        """Confirm the storage nodes, and host the tutor on the second so that only one indexes."""
        overview = await machines.load_overview(administrator, include_tutors=False)
        for row in overview.unconfirmed_storage:
            await machines.set_storage_node(administrator, machine=row.machine, storage_node=True)
        for node in self.nodes[1:2]:
            await host_tutor(administrator, node)

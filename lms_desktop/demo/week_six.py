"""The windowed demo's school: one class in the sixth week of its courses."""

import asyncio
from collections.abc import Callable, Sequence
from pathlib import Path

from lms_desktop.client.batch import settle_outbox
from lms_desktop.client.class_setup.class_teachers import set_class_teachers
from lms_desktop.client.cohorts import cohorts
from lms_desktop.client.concurrency import run_concurrently
from lms_desktop.client.connection.timeouts import UNATTENDED, ClientTimeouts
from lms_desktop.client.courses.course import create_course, enrol
from lms_desktop.client.courses.key_rotation import rotate_exposed_keys
from lms_desktop.client.courses.terms import load_terms
from lms_desktop.client.files.printouts import PrintableInvitation
from lms_desktop.client.people import people
from lms_desktop.client.people.people import NewPerson
from lms_desktop.client.session import Session
from lms_desktop.client.signin.signin import load_school
from lms_desktop.demo.clock import PastClock
from lms_desktop.demo.content import (
    algorithms,
    attendance,
    biology,
    discussions,
    messages,
    posting,
    reading,
    report_cards,
)
from lms_desktop.demo.content.homework import check_sample_files
from lms_desktop.demo.content.lab_group import ASSISTANT
from lms_desktop.demo.content.people import CLASS, CLASS_TITLE, NEWCOMER, PASSPHRASE
from lms_desktop.demo.content.terms import define_terms
from lms_desktop.demo.content.timeline import (
    DAYS_PER_WEEK,
    Classroom,
    PastSession,
    Timeline,
    week_start,
)
from lms_desktop.demo.nodes import DemoError, DemoNode
from lms_desktop.demo.school import INSTRUCTOR, NODE_NAMES, DemoPerson, DemoSchool
from lms_desktop.demo.tutoring import host_tutor
from lms_desktop.i18n import _
from lms_desktop.system.subprocesses import subprocess_command


class WeekSixSchool(DemoSchool):
    """Plays five weeks of lessons on the first node, whose clock starts in the past. Then the others join."""

    prepared_passphrase = PASSPHRASE
    _classroom: Classroom

    def __init__(
        self, folder: Path, names: tuple[str, ...] = NODE_NAMES, *, timeouts: ClientTimeouts = UNATTENDED
    ) -> None:
        super().__init__(folder, names, timeouts=timeouts)
        first = self.nodes[0]
        clock_file = first.folder / "clock"
        self._clock = PastClock(clock_file, Timeline.start_ms())
        self._ordinary_command = first.command
        first.command = tuple(subprocess_command("demo-node", str(clock_file)))

    async def _populate(self, on_progress: Callable[[str], None]) -> None:
        """Create the class and its history on the first node, and then let the other nodes join."""
        administrator, self._classroom = await self._seed_past(on_progress)
        self.sample_work_index = (await self.nodes[0].status()).commit
        on_progress(_("Connecting computers B and C"))
        await self.join_other_nodes(administrator)
        await self.confirm_storage_nodes(administrator)
        for node in self.nodes[1:2]:  # not the leader, which the user is invited to power off
            await host_tutor(administrator, node)
        administrator.sign_out()

    async def ask_sample_questions(self) -> None:
        """Let a few students ask the tutor. This is not part of `seed`, because indexing takes a while."""
        await messages.ask_tutor_questions(self._classroom)

    async def open_session(self, person: DemoPerson, node: DemoNode) -> Session:
        """Reuse the keys of a student of the class, because deriving those of all would take many seconds."""
        past = self._classroom.students.get(person.username) if self.sample_work_index else None
        if past is None or person.passphrase != PASSPHRASE.text:
            return await super().open_session(person, node)
        return Session(node.link, await load_school(node.link), past.person, past.keys, node.user_data)

    async def _seed_past(self, on_progress: Callable[[str], None]) -> tuple[Session, Classroom]:
        """Play the timeline until today. Return the administrator's session and the class's main course."""
        try:
            on_progress(_("Creating the school on computer A"))
            administrator, files = await asyncio.gather(self.create(), check_sample_files())
            await define_terms(administrator)
            on_progress(_("Adding people"))
            instructor, *students = await self._add_accounts(administrator, (INSTRUCTOR, *CLASS))
            course, tutor_group = await self._create_class(administrator, instructor, students)
            by_username = {student.person.username: student for student in students}
            classroom = Classroom(course, instructor, by_username, files)
            self.has_courses = True
            on_progress(_("Adding six weeks of work"))
            form = Classroom(tutor_group, instructor, by_username, files)
            timeline = await self._plan_lessons(administrator, classroom, form)
            await timeline.play()
        finally:
            self._clock.catch_up()
            self.nodes[0].command = self._ordinary_command
        await people.add_person(administrator, person=NEWCOMER)
        return administrator, classroom

    async def _plan_lessons(self, administrator: Session, main: Classroom, form: Classroom) -> Timeline:
        first_term, _second = await load_terms(administrator)
        (assistant,) = await self._add_accounts(administrator, (ASSISTANT,))
        assistant.sign_out()
        elective = await self._create_elective(main)
        timeline = Timeline(self._clock)
        algorithms.schedule(timeline, main)
        biology.schedule(timeline, elective, assistant.person.number)
        posting.schedule(timeline, main, elective)
        messages.schedule(timeline, main)
        reading.schedule(timeline, main)
        discussions.schedule_debate(timeline, elective)
        discussions.schedule_examples(timeline, main)
        attendance.schedule(timeline, main, range(week_start(1), 0), "08:20")
        attendance.schedule(timeline, form, range(week_start(1), 0, DAYS_PER_WEEK), "08:02")
        report_cards.schedule(timeline, first_term, algorithms=main, biology=elective, form=form)
        return timeline

    async def _add_accounts(self, administrator: Session, new: Sequence[NewPerson]) -> list[Session]:
        """Invite people in one batch, let each accept, and return their sessions in the same order."""
        invited = await people.add_people(
            administrator, people=new, on_progress=lambda _done: None, should_stop=lambda: False
        )
        if len(invited.invitations) < len(new):
            raise DemoError(invited.failure or invited.rejected[0][1])
        node = self.nodes[0]
        sessions: dict[str, Session] = {}

        async def accept(invitation: PrintableInvitation) -> None:
            session = await self.first_sign_in(node, invitation)
            sessions[invitation.username] = PastSession(session, node.user_data, self._clock)
            session.sign_out()

        await run_concurrently(invited.invitations, accept, limit=len(new))
        return [sessions[person.username] for person in new]

    async def _create_class(
        self, administrator: Session, instructor: Session, students: Sequence[Session]
    ) -> tuple[int, int]:
        """Enrol the students as a class, and return the IDs of the main course and the tutor group."""
        members = [student.person.number for student in students]
        cohort = await cohorts.save_cohort(administrator, title=CLASS_TITLE, added=members)
        course = (await create_course(instructor, algorithms.COURSE)).record_id
        await cohorts.link_cohort(instructor, course=course, cohort=cohort)
        tutor_group = await set_class_teachers(
            administrator, cohort=cohort, teachers=[instructor.person.number]
        )
        await rotate_exposed_keys(instructor)
        await settle_outbox(instructor)
        return course, tutor_group

    async def _create_elective(self, main: Classroom) -> Classroom:
        students = {username: main.students[username] for username in biology.STUDENTS}
        course = (await create_course(main.instructor, biology.COURSE)).record_id
        members = tuple(student.person.number for student in students.values())
        await enrol(main.instructor, course=course, students=members)
        return Classroom(course, main.instructor, students, main.files)

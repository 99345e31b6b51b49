"""Builds a school year with the product's own commands on one real node.

`teacher` has six classes, with `pupil0` in all of them, and publishes one assignment and one material a week
in each. `lecturer` has one large course and does so every second week. 95% of students submit, 80% read the
material and 20% ask the tutor. All grades are released and seen, except those of the newest assignments.
Resubmissions then extend the log until it ends halfway between two snapshots.
"""

import asyncio
import itertools
import json
import random
import sqlite3
import sys
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

import msgspec

from lms_desktop.client.concurrency import run_concurrently
from lms_desktop.client.courses import course as courses
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.keys.encryption import (
    EXCHANGE,
    GRADE,
    ExchangeContent,
    GradeContent,
    Recipient,
    encrypt_item,
)
from lms_desktop.client.machines import machines, setup
from lms_desktop.client.people import people
from lms_desktop.client.people.people import NewPerson
from lms_desktop.client.session import Role, Session
from lms_desktop.client.signin import signin
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.nodes import DemoNode, reserve_ports
from lms_desktop.node.machine.identity import KEY_FILE
from lms_desktop.node.machine.timeouts import Timeouts
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course
from lms_desktop.school.courses.materials import Material, MaterialRead
from lms_desktop.school.grading.grades import GradeDraft, GradeSeen
from lms_desktop.school.tutor.tutor import TutorExchange
from lms_desktop.trust.primitives import SigningKey, random_bytes
from lms_desktop.trust.tutor_messages import AnswerStatus, QuotedPassage, TutorAnswer, TutorQuestion
from tests.bench.school_year.school import (
    TIMEOUT_S,
    BulkCommand,
    SchoolYear,
    YearCourse,
    commit,
    now_ms,
    prose,
    running_leader,
    sign,
    sign_submission,
)
from tests.support.courses.course_items import add_material

CLASSES = 6
DUE_AFTER_MS = 60_000
SNAPSHOT_INTERVAL = Timeouts().snapshot_interval_entries


class YearSize(NamedTuple):
    weeks: int
    class_size: int
    lecture_size: int


FULL, QUICK = YearSize(40, 30, 400), YearSize(4, 10, 60)


async def build_school(folder: Path, size: YearSize) -> None:
    """Build a school in `folder`. `SchoolYear.FILE` is written last."""
    year = SchoolYear(reserve_ports(2))
    async with running_leader(folder, year) as leader:
        builder = YearBuilder(folder, year, leader)
        await builder.create_school(size)
        for week in range(1, size.weeks + 1):
            for course in year.courses[: CLASSES if week % 2 else None]:
                await builder.teach(course, week)
            print(f"week {week}: {(await leader.status()).applied} entries", file=sys.stderr)
        await builder.prepare_for_guests()
    with closing(sqlite3.connect(leader.data / "ledger.db")) as db:
        rejected = db.execute("SELECT DISTINCT code FROM ledger_outcomes WHERE code").fetchall()
    assert not rejected, f"commands were rejected with {rejected}"
    (folder / year.FILE).write_bytes(msgspec.json.encode(year))


class YearBuilder:
    """Sends a school's commands to its only node."""

    due_after_ms = DUE_AFTER_MS
    submission_padding = 0

    def __init__(self, folder: Path, year: SchoolYear, leader: DemoNode) -> None:
        self._folder = folder
        self._year = year
        self._leader = leader
        self._sessions: dict[str, Session] = {}
        self._staff: dict[int, Recipient] = {}
        self._random = random.Random(1)
        self._machine = 0
        self._key = SigningKey(bytes.fromhex(json.loads((leader.data / KEY_FILE).read_bytes())["ed25519"]))

    async def _found_school(self) -> None:
        created = await setup.create_school(
            self._leader.link,
            school="Year School",
            zone="Europe/Oslo",
            administrator_name="Admin",
            administrator_username="admin",
            kit=self._folder / "kit.pdf",
            user_data=self._leader.user_data,
        )
        self._sessions["admin"] = created.session
        self._machine = (await self._leader.link.hello()).machine or 0

    async def create_school(self, size: YearSize) -> None:
        await self._found_school()
        pupils = (f"pupil{number}" for number in itertools.count(1))
        classes = [
            ["teacher", "pupil0", *itertools.islice(pupils, size.class_size - 1)] for _ in range(CLASSES)
        ]
        classes.append(["lecturer", *(f"student{number}" for number in range(size.lecture_size))])
        await run_concurrently(dict.fromkeys(itertools.chain(*classes)), self._add_person, limit=16)
        for number, (username, *roster) in enumerate(classes):
            await self._add_course(number, username, roster)

    async def _add_course(self, number: int, username: str, roster: list[str]) -> None:
        instructor = self._sessions[username]
        course = (
            await courses.create_course(instructor, Course(f"Course {number}", f"C-{number}", ""))
        ).record_id
        students = tuple(self._sessions[student].person.number for student in roster)
        await courses.enrol(instructor, course=course, students=students)
        self._staff[course] = await instructor.decryptor.staff_recipient(course, students[0])
        self._year.courses.append(YearCourse(course, username, roster))

    @property
    def administrator(self) -> Session:
        """Signed in by `create_school`."""
        return self._sessions["admin"]

    async def teach(self, course: YearCourse, week: int) -> None:
        """Release the previous grades, then publish, submit and grade one week's work."""
        instructor = self._sessions[course.instructor]
        if course.drafts:
            preview = await preview_release(instructor, assignment=course.assignment)
            await release_grades(instructor, preview=preview)
        commands = [sign(self._sessions[name], GradeSeen(grade)) for name, grade in course.drafts.items()]
        material = await self._add_material(course, week)
        revision = (await courses.get_material(instructor, material)).revision
        content = Assignment(
            f"Work {week}", prose(80), None, now_ms() + self.due_after_ms, instructor.zone, 2000
        )
        course.assignment = (
            await courses.add_assignment(instructor, course=course.course, content=content)
        ).record_id
        course.submissions, course.drafts = {}, {}
        for username in course.roster:
            if self._random.random() < 0.8:
                commands.append(sign(self._sessions[username], MaterialRead(material, revision)))
            if self._random.random() < 0.2:
                commands.append(self._exchange(course, username, material))
            if self._random.random() < 0.95:
                commands.append(self._submission(course, username))
        commands += [self._grade(course, username) for username in course.submissions]
        await commit(self._leader.link, self._folder, commands)

    async def provision(self, destination: Path, *, guests: bool) -> None:
        """Write a provisioning file, and create its folder."""
        destination.parent.mkdir(parents=True, exist_ok=True)
        admin = self._sessions["admin"]
        await machines.create_provisioning_file(admin, destination=destination, guests=guests, days=365)

    async def prepare_for_guests(self) -> None:
        """Create a guest token and fill the log to half an interval after the next snapshot."""
        await self.provision(self._folder / PROVISIONING_FILE, guests=True)
        index = (await self._leader.status()).applied
        snapshot = (index // SNAPSHOT_INTERVAL + 1) * SNAPSHOT_INTERVAL
        students = itertools.cycle((course, name) for course in self._year.courses for name in course.roster)
        while (missing := snapshot + SNAPSHOT_INTERVAL // 2 - index) > 0:
            commands = [self._submission(*next(students)) for _ in range(min(missing, 100))]
            index = await commit(self._leader.link, self._folder, commands)
        async with asyncio.timeout(TIMEOUT_S):
            while not any(self._leader.data.glob(f"snapshots/*{snapshot}.snapshot")):  # noqa: ASYNC110
                await asyncio.sleep(0.2)

    async def _add_person(self, username: str) -> None:
        person = NewPerson(
            username, username.title(), Role.STUDENT if username[-1].isdigit() else Role.INSTRUCTOR
        )
        invitation = await people.add_person(self._sessions["admin"], person=person)
        first = await signin.open_invitation(
            self._leader.link, code=invitation.code, user_data=self._leader.user_data
        )
        self._sessions[username] = await first.publish()
        self._year.passphrases[username] = first.passphrase

    async def _add_material(self, course: YearCourse, week: int) -> int:
        """Publish a page of text or, every fourth week, a file of 300 kB."""
        paths = [] if week % 4 else [self._folder / "project.sb3"]
        for path in paths:
            path.write_bytes(random_bytes(300_000))
        content = Material(f"Week {week}", text="" if paths else prose(800))
        instructor = self._sessions[course.instructor]
        return (await add_material(instructor, course=course.course, content=content, paths=paths)).record_id

    def _submission(self, course: YearCourse, username: str) -> BulkCommand:
        return sign_submission(
            self._sessions[username],
            course,
            self._staff[course.course],
            self._machine,
            self.submission_padding,
        )

    def _grade(self, course: YearCourse, username: str) -> BulkCommand:
        instructor, student = self._sessions[course.instructor], self._sessions[username].person.number
        command_id = instructor.new_command_id()
        content = encrypt_item(
            GradeContent(100 * self._random.randrange(21), prose(30)),
            command_id.context(GRADE, course.course, course.assignment),
            staff=self._staff[course.course],
            student=None,
        )
        course.drafts[username] = command_id.reference
        draft = GradeDraft(course.assignment, student, None, course.submissions[username], content)
        return sign(instructor, draft, command_id)

    def _exchange(self, course: YearCourse, username: str, material: int) -> BulkCommand:
        student, topic = self._sessions[username], (course.course, course.assignment)
        cluster, command_id = student.cluster_id, student.new_command_id()
        question = TutorQuestion(student.person.number, *topic, random_bytes(16), now_ms(), prose(15))
        question = question.sign(cluster, student.keys.signing)
        answer = TutorAnswer(
            machine=self._machine,
            question_digest=question.digest(cluster),
            time_ms=now_ms(),
            status=AnswerStatus.ANSWERED,
            score=512,
            engine="extractive",
            text=prose(50),
            sources=tuple(QuotedPassage(material, 1, prose(50)[:600], 512) for _ in range(3)),
        ).sign(cluster, self._key)
        content = encrypt_item(
            ExchangeContent(question.raw, answer.raw, "", ""),
            command_id.context(EXCHANGE, *topic),
            staff=self._staff[course.course],
            student=student.decryptor.own_recipient(),
        )
        exchange = TutorExchange(
            *topic, random_bytes(16), question.time_ms, self._machine, answer.status, content
        )
        return sign(student, exchange, command_id)

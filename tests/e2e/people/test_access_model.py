"""Applies random account events to a real school, then tries every key that ever existed on every record.

`access_model` has the policy. A record that it does not expect fails the test, because the kit opens it.
"""

import random
from collections.abc import Awaitable, Callable
from contextlib import ExitStack, closing
from dataclasses import dataclass, replace
from itertools import cycle, islice
from pathlib import Path

import pytest

from lms_desktop.client.attendance.lesson_key import LessonKey
from lms_desktop.client.attendance.register import school_today
from lms_desktop.client.courses.course import create_course, enrol
from lms_desktop.client.courses.key_rotation import approve_colleague, list_colleague_approvals
from lms_desktop.client.courses.staff import set_staff
from lms_desktop.client.errors import ClientError
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.key_sharing.hand_over import hand_over
from lms_desktop.client.key_sharing.rewrap import Rewrapper
from lms_desktop.client.keys.encryption import QUESTION, QuestionContent, encrypt_item
from lms_desktop.client.people.people import set_active
from lms_desktop.client.records import save_record
from lms_desktop.client.session import Session
from lms_desktop.client.signin import signin
from lms_desktop.demo.nodes import create_demo_nodes
from lms_desktop.school.attendance.attendance import Mark
from lms_desktop.school.courses.key_holders import list_course_keys
from lms_desktop.school.grading.comment_bank import BankComment
from lms_desktop.school.machines.lifecycle import Void
from lms_desktop.school.messages.threads import StaffThreadCreate
from lms_desktop.school.quizzes.bank import RevealedQuestions
from lms_desktop.school.quizzes.quiz_records import ExtraTime
from lms_desktop.trust.keyring import RecoveryKey
from tests.e2e.lab import COURSE, Classroom, new_assignment, submit_file
from tests.e2e.people.access_model import Account, Attacker, Credential, Ledger, Team
from tests.e2e.recovery_kit import read_recovery_key
from tests.support.async_tests import async_test
from tests.support.courses.attendance import mark_lesson
from tests.support.paper.returned_scripts import release_grade
from tests.support.people.accounts import add_instructor, change_passphrase, reset
from tests.support.people.staff import save_group
from tests.support.polling import eventually
from tests.support.quizzes.exam_attempts import wait_for_quorum
from tests.support.recovery.backups import back_up, restore_latest

TEACHERS = ("omar", "ana", "ben")
ASSISTANT = "tom"
GROUPED_STUDENT = "mia"
STUDENTS = (GROUPED_STUDENT, "yusuf")
RECORDS_PER_EVENT = 2


@dataclass(frozen=True)
class Target:
    """Where to write a record. `serial` makes it differ from all earlier ones."""

    course_id: int
    submitted_assignment: int
    graded_assignment: int
    file: Path
    student_id: int = 0
    serial: int = 0


async def write_submission(student: Session, target: Target) -> None:
    target.file.write_text(str(target.serial))
    await submit_file(student, target.submitted_assignment, target.file)


async def write_message(author: Session, target: Target) -> None:
    command_id = author.new_command_id()
    content = encrypt_item(
        QuestionContent("Private", ()),
        command_id.context(QUESTION, target.course_id, 0),
        staff=await author.decryptor.staff_recipient(target.course_id, target.student_id),
        student=await author.decryptor.student_recipient(target.course_id, target.student_id),
    )
    thread = StaffThreadCreate(target.course_id, None, target.student_id, content)
    await author.send(thread, label="", command_id=command_id)


async def write_draft_grade(author: Session, target: Target) -> None:
    assignment = target.graded_assignment
    (row,) = (await load_grading_list(author, assignment=assignment, students=[target.student_id])).rows
    await save_grade_draft(author, assignment=assignment, row=row, points=target.serial, feedback="")


async def write_released_grade(author: Session, target: Target) -> None:
    await release_grade(author, target.graded_assignment, target.student_id, target.serial)


async def write_attendance(author: Session, target: Target) -> None:
    lesson = LessonKey(await school_today(author), target.serial % 7 + 1)
    await mark_lesson(author, target.course_id, lesson, {target.student_id: Mark.LATE})


async def write_extra_time(author: Session, target: Target) -> None:
    await save_record(author, ExtraTime(25), course=target.course_id, student=target.student_id)


async def write_bank_comment(author: Session, target: Target) -> None:
    await save_record(author, BankComment("Good", None), course=target.course_id, slot=target.serial)


async def write_revealed_questions(author: Session, target: Target) -> None:
    await save_record(author, RevealedQuestions("Quiz", (7,)), course=target.course_id, slot=target.serial)


@dataclass(frozen=True)
class RecordKind:
    """How to write one record, and who besides the instructors may read it according to the guides."""

    write: Callable[[Session, Target], Awaitable[None]]
    student_writes: bool = False
    student_reads: bool = False
    own_assistant_reads: bool = False
    any_assistant_reads: bool = False


SUBMISSION = RecordKind(write_submission, student_writes=True, student_reads=True, own_assistant_reads=True)
RECORD_KINDS = (
    SUBMISSION,
    RecordKind(write_message, student_reads=True, own_assistant_reads=True),
    RecordKind(write_draft_grade, own_assistant_reads=True),
    RecordKind(write_released_grade, student_reads=True, own_assistant_reads=True),
    RecordKind(write_attendance),
    RecordKind(write_extra_time, student_reads=True, own_assistant_reads=True),
    RecordKind(write_bank_comment, any_assistant_reads=True),
    RecordKind(write_revealed_questions),
)


class Simulation:
    """Applies each event to both the school and the model.

    One course starts with three instructors and a group, and the other with a single instructor.
    """

    def __init__(self, room: Classroom, folder: Path, cleanup: ExitStack, seed: int) -> None:
        self.room = room
        self.folder = folder
        self.cleanup = cleanup
        self.rng = random.Random(seed)
        self.node = room.school.nodes[0]
        self.admin = room.admin
        self.kit = read_recovery_key(room.school.folder / "recovery-kit.pdf")
        self.ledger = Ledger()
        self.backup = Ledger()
        self.restores = 0
        self.credentials: list[Credential] = []
        self.targets: list[Target] = []
        self.kinds = cycle(RECORD_KINDS)
        self.attacker = Attacker(room.admin.cluster_id)

    async def start(self) -> None:
        room = self.room
        for name in (*TEACHERS[1:], ASSISTANT):
            await add_instructor(room.school, room.admin, name)
        for name in (*TEACHERS, ASSISTANT, *STUDENTS):
            await self.register(name, room.passphrase(name))
        await set_staff(room.instructor, course=room.course, people=[self.id_of(name) for name in TEACHERS])
        await save_group(room, room.instructor, room.students[:1], [await self.session_of(ASSISTANT)])
        other = (await create_course(room.instructor, COURSE)).record_id
        await enrol(room.instructor, course=other, students=tuple(map(self.id_of, STUDENTS)))
        self.ledger.assistants[room.course] = Team(frozenset([ASSISTANT]))
        for course_id, instructors in ((room.course, TEACHERS), (other, TEACHERS[:1])):
            self.ledger.instructors[course_id] = Team(frozenset(instructors))
            self.ledger.rotate(course_id, *instructors, ASSISTANT)
            submitted = await new_assignment(replace(room, course=course_id))
            graded = await new_assignment(replace(room, course=course_id))
            self.targets.append(Target(course_id, submitted, graded, self.folder / "work.txt"))
        for kind in RECORD_KINDS:
            await self.write_record(kind, self.targets[0], GROUPED_STUDENT)

    def id_of(self, name: str) -> int:
        return self.ledger.accounts[name].credential.person.number

    async def sign_in(self, name: str, passphrase: str) -> Session:
        return await signin.sign_in(
            self.node.link, username=name, passphrase=passphrase, user_data=self.node.user_data
        )

    async def session_of(self, name: str) -> Session:
        return await self.sign_in(name, self.ledger.working[name].passphrase)

    async def register(self, name: str, passphrase: str) -> None:
        session = await self.sign_in(name, passphrase)
        self.credentials.append(Credential(person=session.person, passphrase=passphrase, keys=session.keys))
        self.ledger.accounts[name] = Account(self.credentials[-1])

    def possible_events(self) -> dict[Callable[[str], Awaitable[None]], list[str]]:
        """Map events to the people to whom they can happen. One teacher can always sign in."""
        ledger = self.ledger
        accounts = ledger.accounts
        teachers = [name for name in TEACHERS if name in ledger.working]
        dispensable = [name for name in accounts if [name] != teachers]
        events: dict[Callable[[str], Awaitable[None]], list[str]] = {
            self.reset: dispensable,
            self.leave: [name for name in dispensable if accounts[name].is_active],
            self.come_back: [name for name in accounts if not accounts[name].is_active],
            self.redeem: [name for name, each in accounts.items() if each.is_active and each.invitation],
            self.change: list(ledger.working),
            self.run_app: teachers,
            self.confirm: [name for name in ledger.working if self.confirmers(name)],
            self.hand_over: [name for name in TEACHERS if self.courses_of(name) and [name] != teachers],
        }
        return {event: names for event, names in events.items() if names}

    def courses_of(self, name: str) -> list[int]:
        return [course_id for course_id, team in self.ledger.instructors.items() if name in team.members]

    def confirmers(self, name: str) -> list[str]:
        ledger = self.ledger
        teams = [team for course_id, team in ledger.instructors.items() if ledger.is_waiting(name, course_id)]
        return [holder for team in teams for holder in ledger.holders(team)]

    async def reset(self, name: str) -> None:
        code = (await reset(self.admin, name)).code
        self.ledger.accounts[name] = replace(self.ledger.accounts[name], invitation=code, is_revoked=True)

    async def leave(self, name: str) -> None:
        await set_active(self.admin, person=self.id_of(name), active=False)
        self.ledger.accounts[name] = replace(self.ledger.accounts[name], invitation="", is_active=False)

    async def come_back(self, name: str) -> None:
        await set_active(self.admin, person=self.id_of(name), active=True)
        self.ledger.accounts[name] = replace(self.ledger.accounts[name], is_active=True)

    async def redeem(self, name: str) -> None:
        code = self.ledger.accounts[name].invitation
        first = await signin.open_invitation(self.node.link, code=code, user_data=self.node.user_data)
        await first.publish()
        await self.register(name, first.passphrase)

    async def change(self, name: str) -> None:
        old = self.ledger.working[name]
        await self.register(name, await change_passphrase(await self.session_of(name), old.passphrase))
        self.ledger.working[name].opens.add(old)
        self.ledger.rotate_exposed(name)

    async def run_app(self, name: str) -> None:
        await Rewrapper(await self.session_of(name)).run()
        self.ledger.rotate_exposed(name)
        held = self.ledger.held_courses(name)
        for record, (course_id, student) in self.ledger.released.items():
            if course_id in held and record in self.attacker.stored:
                self.ledger.release(record, course_id, student)

    async def confirm(self, name: str) -> None:
        holder = await self.session_of(self.confirmers(name)[0])
        approvals = {each.person: each for each in await list_colleague_approvals(holder)}
        await approve_colleague(holder, approvals[self.id_of(name)])
        for course_id in self.ledger.held_courses(holder.person.username):
            if self.ledger.is_waiting(name, course_id):
                self.ledger.rotate(course_id, name)

    async def hand_over(self, name: str) -> None:
        ledger = self.ledger
        successor = self.rng.choice([each for each in TEACHERS if each in ledger.working and each != name])
        successors = dict.fromkeys(self.courses_of(name), self.id_of(successor))
        await hand_over(self.admin, successors=successors, leaver=self.id_of(name), recovery_key=self.kit)
        for course_id in successors:
            team = ledger.instructors[course_id]
            ledger.instructors[course_id] = replace(team, members=team.members - {name} | {successor})
            ledger.rotate(course_id, successor, by_outsider=True)

    async def back_up(self) -> None:
        folder = self.folder / f"backup{self.restores}"
        folder.mkdir()
        await back_up(self.admin, folder)
        self.backup = self.ledger.copy()

    async def restore(self) -> None:
        self.node.kill()
        (self.node,) = create_demo_nodes(self.folder, (f"R{self.restores}",))
        await self.cleanup.enter_context(closing(self.node)).restart()
        passphrase = self.room.passphrase("ines")
        await restore_latest(self.node, self.folder / f"backup{self.restores}", self.kit, passphrase)
        self.restores += 1
        self.admin = await self.sign_in("ines", passphrase)
        await wait_for_quorum(self.admin, True)
        self.ledger = self.backup
        await self.copy_disk()

    async def copy_disk(self) -> None:
        applied = (await self.admin.status()).applied
        await eventually(lambda: self.attacker.copy_disk(self.node.data) >= applied)

    async def write_record(self, kind: RecordKind, target: Target, student: str) -> None:
        """Write a record if its author can. Students submit even to a course that has no key holder."""
        ledger = self.ledger
        course_id = target.course_id
        holders = ledger.holders(ledger.instructors[course_id])
        if not ledger.accounts[student].is_active:
            # A former student is in no group, register or grading list, but can still get declared records.
            write = write_bank_comment if student == GROUPED_STUDENT else write_extra_time
            kind = next(each for each in RECORD_KINDS if each.write is write)
        kind = kind if holders else SUBMISSION
        author = student if kind.student_writes else holders[0]
        if author not in ledger.working:
            return
        known = set(self.attacker.records)
        target = replace(target, student_id=self.id_of(student), serial=len(known) + 1)
        await kind.write(await self.session_of(author), target)
        await self.copy_disk()
        (record,) = self.attacker.records.keys() - known
        ledger.instructors[course_id].key.records.add(record)
        is_for_group = kind.any_assistant_reads or (kind.own_assistant_reads and student == GROUPED_STUDENT)
        if is_for_group and course_id in ledger.assistants:
            ledger.assistants[course_id].key.records.add(record)
        if kind.student_reads:
            ledger.release(record, course_id, student)

    async def apply(self, event: Callable[[str], Awaitable[None]], name: str) -> None:
        await event(name)
        await self.copy_disk()
        for kind in islice(self.kinds, RECORDS_PER_EVENT):
            await self.write_record(kind, self.rng.choice(self.targets), self.rng.choice(STUDENTS))
        for row in await self.admin.query(list_course_keys):
            holders = self.ledger.holders(self.ledger.instructors[row.course])
            assert set(row.holders) == set(map(self.id_of, holders))
            assert row.is_exposed == self.ledger.is_exposed(row.course)

    async def run_rare_events(self) -> None:
        """Apply sequences that a short random run would seldom reach."""
        for name in (ASSISTANT, GROUPED_STUDENT):
            await self.apply(self.reset, name)
            await self.apply(self.redeem, name)
        await self.apply(self.leave, "omar")
        await self.apply(self.run_app, "ana")
        await self.apply(self.hand_over, "omar")
        await self.try_every_key()
        await self.apply(self.confirm, ASSISTANT)

    async def run_random_events(self, count: int) -> None:
        for _step in range(count):
            event, names = self.rng.choice(list(self.possible_events().items()))
            await self.apply(event, self.rng.choice(names))
        await self.try_every_key()

    async def try_every_key(self) -> None:
        attacker = self.attacker
        assert attacker.readable_records(self.admin.keys.decryption_keys) == set()
        opened_by_kit = attacker.readable_records([RecoveryKey.parse(self.kit).encryption])
        assert opened_by_kit == self.ledger.kit.readable_records() == set(attacker.records)
        school = await signin.load_school(self.node.link)
        for credential in self.credentials:
            person = credential.person
            opened = attacker.readable_records(credential.keys.decryption_keys)
            allowed = credential.readable_records()
            assert [attacker.records[record] for record in opened - allowed] == [], f"{person} can read"
            assert [attacker.records[record] for record in allowed - opened] == [], f"{person} cannot read"
            works = credential in self.ledger.working.values()
            modified_app = Session(self.node.link, school, person, credential.keys, self.node.user_data)
            assert await succeeds(modified_app.send(Void(), label="")) == works, person
            assert await succeeds(self.sign_in(person.username, credential.passphrase)) == works, person


async def succeeds(action: Awaitable[object]) -> bool:
    try:
        await action
    except ClientError:
        return False
    return True


@pytest.mark.parametrize(("restores", "events"), [(1, 5), pytest.param(2, 15, marks=pytest.mark.slow)])
@async_test
async def test_every_key_opens_exactly_what_the_policy_allows(
    classroom: Classroom, tmp_path: Path, seed: int, restores: int, events: int
) -> None:
    with ExitStack() as cleanup:
        simulation = Simulation(classroom, tmp_path, cleanup, seed)
        await simulation.start()
        await simulation.run_rare_events()
        for _restore in range(restores):
            await simulation.back_up()
            await simulation.run_random_events(events)
            await simulation.restore()
            await simulation.run_random_events(events)

"""A school in memory, built command by command through the real rules.

Crypto is real where the rules check it (genesis, proofs of new keys); sealed boxes are stand-in bytes,
because the rules never open one.
"""

import copy
import functools
import hashlib
import sqlite3
import typing
import weakref
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Annotated, Any

from msgspec import Meta

from lms_desktop.node.storage.database import insert_all
from lms_desktop.school import (  # noqa: F401
    areas,
    ledger,
    limits,
    machines,
    people,
    receipts,
    rulebook,
    school,
    versions,
)
from lms_desktop.school.assignments import Assignment, AssignmentPublish
from lms_desktop.school.courses import Course, CourseCreate, CourseEnrol, CourseGroup, Generation, StaffSlot
from lms_desktop.school.grades import GradeDraft, GradeRelease, GradeSlot
from lms_desktop.school.ledger import AuditRow
from lms_desktop.school.machines import MachineFacts, MachineJoin, TokenAdd
from lms_desktop.school.materials import FileSet, Material, MaterialPublish
from lms_desktop.school.outcomes import Outcome
from lms_desktop.school.overrides import Override
from lms_desktop.school.people import InvitationAccept, PersonAdd, PersonRename, Role
from lms_desktop.school.questions import QuestionAsk
from lms_desktop.school.receipts import ReceiptClaim
from lms_desktop.school.schema import Command, R, emptied
from lms_desktop.school.school import SchoolRestart
from lms_desktop.school.sealed import Sealed, Slot
from lms_desktop.school.submissions import Submission
from lms_desktop.school.tutor import TutorExchange
from lms_desktop.trust import wire
from lms_desktop.trust.asks import Verdict
from lms_desktop.trust.envelope import Envelope
from lms_desktop.trust.genesis import FirstAdministrator, FirstMachine, Genesis
from lms_desktop.trust.primitives import SigningKey
from lms_desktop.trust.receipts import Receipt, WorkFile
from lms_desktop.trust.sealing import commit_permit

COMMANDS = tuple(kind.command for _number, kind in sorted(rulebook.KINDS.items()))
ZONE = "Europe/Oslo"
START = 1_759_312_800_000  # Wed 1 Oct 2025, 12:00 in Oslo
HOUR = 3_600_000
DAY = 24 * HOUR
ADMIN, MACHINE_A = 1, 2


NEXT = rulebook.newest_rules() + 1
"""The version of the rules that this program lacks."""


def bare(hint: Any) -> tuple[Any, Meta]:
    """The type of a field without its marks, and msgspec's constraints, if it has any."""
    if typing.get_origin(hint) is not Annotated:
        return hint, Meta()
    kind, *marks = typing.get_args(hint)
    return kind, next((mark for mark in marks if isinstance(mark, Meta)), Meta())


def seed(name: str) -> bytes:
    """32 bytes that follow from a name."""
    return hashlib.sha256(name.encode()).digest()


SECRET = seed("of a permit")
KEYS: dict[bytes, SigningKey] = {}
"""Every key that a test asked for, by its public half."""


def signing(name: str) -> SigningKey:
    """The signing key of someone called so."""
    key = SigningKey(seed(name))
    return KEYS.setdefault(key.public, key)


def genesis() -> Genesis:
    """The genesis of the test's school on machine A."""
    return Genesis.create(
        signing("ada"),
        rules_version=rulebook.newest_rules(),
        school="Hillside School",
        zone=ZONE,
        administrator=FirstAdministrator(signing("ada").public, seed("ada sealing")),
        machine=FirstMachine(
            signing("A").public, seed("A curve"), "A", "10.0.0.1", 5501, 5502, bytes(16), seed("A hardware")
        ),
        recovery_public=seed("recovery"),
    )


def sealed(*, student: int | None = None, generation: int = 1, group: int | None = None) -> Sealed:
    """A sealed item for staff, those of a group where one is named, and for a student's key of that count."""
    slot = Slot(student, b"student") if student else None
    return Sealed(b"box", seed("commitment"), Slot(generation, b"staff"), slot, group)


def override(assignment: int, student: int, until: int | None = None) -> Override:
    """What staff decided about a student, who shows `SECRET`; an app would seal more in it."""
    return Override(
        assignment, sealed(), b"student", b"assistants", commit_permit(SECRET, student, until or 0)
    )


def generation(*staff: int, number: int = 1, key: int = 1, above: int = 1) -> Generation:
    """A key generation for these people: of a course, or of a group under that generation of its course."""
    return Generation(
        number,
        seed(f"generation {number}"),
        tuple(StaffSlot(person, Slot(key, b"slot")) for person in staff),
        Slot(above, b"above"),
        b"before" if number > 1 else None,
    )


def history(world: "World", content: type[R], thing: int) -> list[tuple[R, bool]]:
    """The contents of a thing, the oldest first, and whether each conflicted."""
    found = versions.revisions(world.db, thing)
    return [(wire.decode(content, bytes(row.content)), row.conflicting) for row in reversed(found)]


def files(name: str = "Notes.pdf", size: int = 12_345) -> FileSet:
    """One clear file."""
    return FileSet(seed("manifest " + name), (WorkFile(name, size, seed("sha " + name)),))


@dataclass
class Applied:
    """One command with its place and its verdict, so that a test can replay it."""

    command: Command
    context: rulebook.CommandContext
    verdict: rulebook.Ruling


def apply(
    db: sqlite3.Connection, kind: int, body: bytes, context: rulebook.CommandContext
) -> rulebook.Ruling:
    """Applies a command and writes its row of the audit, as the ledger does."""
    return audited(db, rulebook.apply(db, kind, body, context))


def audited(db: sqlite3.Connection, verdict: rulebook.Ruling) -> rulebook.Ruling:
    """Writes the verdict's row of the audit."""
    if verdict.audit is not None:
        insert_all(db, "school_audit", [verdict.audit])
    return verdict


@dataclass
class Entries:
    """What rules ask of the ledger: what was said in a world, under the vote of machine A."""

    world: "World"

    def head_at(self, index: int) -> bytes | None:
        return seed(f"head {index}") if index <= self.world.index else None

    def voters_since(self, index: int) -> Sequence[Collection[int]]:
        return ((MACHINE_A,),)

    def remains(self, entries: Collection[int]) -> Mapping[int, tuple[int, bytes]]:
        found = {said.context.index: said for said in self.world.said if said.context.index in entries}
        return {
            index: (said.command.KIND, seed(emptied(said.command).body().hex()))
            for index, said in found.items()
        }


def _database() -> sqlite3.Connection:
    return sqlite3.connect(":memory:", check_same_thread=False)  # the collector may close it in any thread


@dataclass
class World:
    """The school, and what was said in it."""

    genesis: Genesis = field(default_factory=genesis)
    db: sqlite3.Connection = field(default_factory=_database)
    now: int = START
    index: int = 1
    said: list[Applied] = field(default_factory=list)

    def __post_init__(self) -> None:
        weakref.finalize(self, self.db.close)  # Python 3.13 warns of a database that nobody closed
        school.found(self.db, self.genesis, self.now)

    def copy(self) -> "World":
        """The same school as it stands, which goes on for itself."""
        other = copy.copy(self)
        self.db.commit()
        other.db = _database()
        weakref.finalize(other, other.db.close)
        other.db.deserialize(self.db.serialize())
        other.said = [*self.said]
        return other

    def say(
        self,
        author: int,
        command: Command,
        *,
        tickets: tuple[int, ...] = (),
        voters: int = 1,
        ticket_time: int = START,
    ) -> Applied:
        """Applies a command, a minute after the one before; `tickets` are the machines that gave one."""
        self.index += 1
        self.now += 60_000
        context = rulebook.CommandContext(
            self.index,
            self.now,
            author,
            self.index.to_bytes(16, "big"),
            0,
            self.genesis.cluster_id,
            tuple((machine, ticket_time) for machine in tickets),
            voters,
            log=Entries(self),
        )
        verdict = apply(self.db, command.KIND, command.body(), context)
        applied = Applied(command, context, verdict)
        self.said.append(applied)
        return applied

    def do(self, author: int, command: Command, *, tickets: tuple[int, ...] = (), voters: int = 1) -> int:
        """Says a command that must be accepted; answers the reference of what it makes."""
        applied = self.say(author, command, tickets=tickets, voters=voters)
        assert applied.verdict.code == Outcome.ACCEPTED, Outcome(applied.verdict.code).name
        return applied.context.reference

    def refusal(
        self, author: int, command: Command, *, tickets: tuple[int, ...] = (), voters: int = 1
    ) -> Outcome:
        """Says a command that must be refused and change nothing but the audit; answers why."""
        before = self.tables()
        verdict = self.say(author, command, tickets=tickets, voters=voters).verdict
        assert verdict.code != Outcome.ACCEPTED
        assert verdict.effects == ()
        after = self.tables()
        assert len(after.pop("school_audit")) == len(before.pop("school_audit")) + 1
        assert after == before
        return Outcome(verdict.code)

    def audit(
        self,
        limit: int,
        *,
        before: int = limits.NUMBER,
        person: int = 0,
        kinds: tuple[int, int] = (0, limits.NUMBER),
        times: tuple[int, int] = (0, limits.STAMP),
    ) -> list[AuditRow]:
        """The newest rows of the audit."""
        return ledger.audit(self.db, ledger.Filter(person, kinds, *times), before, limit)

    def foreseen(self, author: int, command: Command) -> Outcome:
        """What a keeper would be told before it takes the command's file."""
        context = rulebook.CommandContext(1 << 62, self.now, author, bytes(16), 0, self.genesis.cluster_id)
        return Outcome(rulebook.foresee(self.db, command.KIND, command.body(), context))

    def tables(self) -> dict[str, list[tuple[object, ...]]]:
        """Every table's rows."""
        names = [
            name
            for (name,) in self.db.execute(
                "SELECT name FROM sqlite_master WHERE type = 'table' AND name LIKE 'school_%'"
            )
        ]
        return {name: self.db.execute(f"SELECT * FROM {name}").fetchall() for name in names}

    # People and machines.

    def invite(self, name: str, login: str, role: Role) -> tuple[int, int]:
        """Adds a person; answers the person and the invitation."""
        add = PersonAdd(name, login, role, signing("invitation " + login).public)
        effects = self.say(ADMIN, add).verdict.effects
        person, invitation = effects
        assert isinstance(person, int)
        assert isinstance(invitation, int)
        return person, invitation

    def acceptance(self, person: int, name: str) -> InvitationAccept:
        """What a person's app says at the first sign-in, with keys that follow from a name."""
        key, sealing, wrapped = signing(name), seed(name + " sealing"), seed(name + " wrapped")
        message = people.acceptance_message(self.genesis.cluster_id, person, key.public, sealing, wrapped)
        return InvitationAccept(person, key.public, sealing, wrapped, key.sign(message))

    def person(self, login: str, role: Role = Role.STUDENT, name: str = "") -> int:
        """Adds a person who signs in at once."""
        person, invitation = self.invite(name or login.title(), login, role)
        self.do(invitation, self.acceptance(person, login))
        return person

    def token(self, label: str = "Lab 1", uses: int = 10, life: int = DAY) -> int:
        """Makes a provisioning token."""
        add = TokenAdd(label, signing(label).public, seed(label + " curve"), uses, self.now + life)
        (token,) = self.say(ADMIN, add).verdict.effects
        assert isinstance(token, int)
        return token

    def joining(self, token: int, name: str) -> MachineJoin:
        """What a machine says when a token admits it."""
        key, curve, hardware = signing(name), seed(name + " curve"), seed(name + " hardware")
        facts = MachineFacts(key.public, curve, name, "10.0.0.9", 5501, 5502, bytes(16), hardware)
        return MachineJoin(facts, key.sign(machines.join_message(self.genesis.cluster_id, token, facts)))

    def machine(self, token: int, name: str) -> int:
        """Lets a machine join."""
        machine, *_ = self.say(token, self.joining(token, name)).verdict.effects
        assert isinstance(machine, int)
        return machine

    def restart(self, epoch: int = 2, name: str = "Z", machine: int | None = None) -> SchoolRestart:
        """What an administrator says to begin an epoch on a new machine."""
        key, curve, hardware = signing(name), seed(name + " curve"), seed(name + " hardware")
        if machine is None:
            (machine,) = self.db.execute("SELECT max(number) + 1 FROM school_principals").fetchone()
        facts = MachineFacts(key.public, curve, name, "10.0.0.7", 5501, 5502, bytes(16), hardware)
        message = school.restart_message(self.genesis.cluster_id, ADMIN, epoch, facts)
        return SchoolRestart(epoch, machine, facts, key.sign(message))

    def course(self, teacher: int, *students: int, title: str = "History") -> int:
        """A course of a teacher with students."""
        course = self.do(teacher, CourseCreate(Course(title, "H1", "About the past."), generation(teacher)))
        if students:
            self.do(teacher, CourseEnrol(course, students))
        return course

    def group(self, teacher: int, course: int, assistants: Collection[int], *students: int) -> int:
        """A group of a course."""
        return self.do(teacher, CourseGroup(course, None, "Monday", students, generation(*assistants)))

    def material(self, teacher: int, course: int, title: str = "Notes") -> int:
        """A material of a course."""
        return self.do(teacher, MaterialPublish(course, Material(title, files(title + ".pdf"))))

    def assignment(self, teacher: int, course: int, title: str = "Essay", due: int = START + 3 * DAY) -> int:
        """An assignment of a course."""
        return self.do(
            teacher, AssignmentPublish(course, Assignment(title, "Write.", None, due, ZONE, 10_000))
        )

    def submission(
        self,
        assignment: int,
        replaces: int | None = None,
        *,
        machine: int = MACHINE_A,
        queued_at: int | None = None,
    ) -> Submission:
        """What a student's app says to hand in."""
        return Submission(
            assignment,
            replaces,
            machine,
            self.now if queued_at is None else queued_at,
            seed(f"file {self.index}"),
            54_321,
            seed("commitment"),
            sealed(student=1),
        )

    def draft(
        self,
        teacher: int,
        assignment: int,
        student: int,
        *,
        replaces: int | None = None,
        submission: int | None = None,
    ) -> int:
        """A draft grade."""
        return self.do(teacher, GradeDraft(assignment, student, replaces, submission, sealed()))

    def release(self, teacher: int, assignment: int, *grades: int) -> None:
        """Releases drafts."""
        slots = tuple(GradeSlot(grade, Slot(1, b"student")) for grade in grades)
        self.do(teacher, GradeRelease(assignment, slots))

    # What a restart lost.

    def begin_epoch(self) -> None:
        """The school was restarted before the next entry."""
        self.db.execute(
            "INSERT INTO school_epochs SELECT max(epoch) + 1, ?, ?, ?, ? FROM school_epochs",
            (self.index + 1, self.now, ADMIN, MACHINE_A),
        )

    def lost(
        self, student: int, name: str, assignment: int, *, index: int = 0, epoch: int = 1, signer: str = "A"
    ) -> bytes:
        """The voter's part of the receipt of work that was accepted in an earlier epoch, ``index`` entries
        after what the school still has of it."""
        cluster = self.genesis.cluster_id
        submission = self.submission(assignment)
        envelope = Envelope(
            student, seed(f"lost {self.index}")[:16], 0, Submission.KIND, submission.body()
        ).sign(cluster, signing(name))
        (begun,) = self.db.execute(
            "SELECT position FROM school_epochs WHERE epoch = ?", (epoch + 1,)
        ).fetchone()
        said = (cluster, epoch, begun + index, seed("lost head"), self.now, envelope.raw, (), (MACHINE_A,))
        return Receipt(*said, MACHINE_A).sign(b"", signing(signer)).raw

    def claim(self, student: int, name: str, assignment: int) -> ReceiptClaim:
        """The claim of such work."""
        return receipts.claim_of(self.lost(student, name, assignment))

    # Asking.

    def exchange(
        self, course: int, assignment: int | None = None, conversation: bytes = bytes(16)
    ) -> TutorExchange:
        """What an app keeps of a question that the tutor answered."""
        return TutorExchange(
            course, assignment, conversation, self.now, MACHINE_A, Verdict.ANSWERED, sealed(student=1)
        )

    def question(self, student: int, course: int, assignment: int | None = None) -> int:
        """A question to the instructors."""
        return self.do(student, QuestionAsk(course, assignment, None, sealed(student=1)))


@functools.cache
def founded() -> World:
    """The school as it is founded by Ada Admin; `copy` it."""
    world = World()
    world.do(ADMIN, PersonRename(ADMIN, "Ada Admin", "ada"))
    return world


@dataclass
class Class:
    """A world with two teachers, three students, and a course of the first teacher with two of them."""

    world: World = field(default_factory=lambda: founded().copy())

    def __post_init__(self) -> None:
        self.teacher = self.world.person("tess", Role.INSTRUCTOR, "Tess Teacher")
        self.other_teacher = self.world.person("omar", Role.INSTRUCTOR, "Omar Other")
        self.ann = self.world.person("ann", name="Ann Lee")
        self.bo = self.world.person("bo", name="Bo Chan")
        self.outsider = self.world.person("zoe", name="Zoe Outside")
        self.course = self.world.course(self.teacher, self.ann, self.bo)
        self.assignment = self.world.assignment(self.teacher, self.course)

    def copy(self) -> "Class":
        """The same class in a copy of its world."""
        other = copy.copy(self)
        other.world = self.world.copy()
        return other

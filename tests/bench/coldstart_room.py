"""Part of `coldstart`: power returns to 90 machines at once, and one of three storage nodes stays down.

Ten are real nodes, seven of them learners. The other 80 are simulated: they occupy the voters' replication
slots without relaying, so recovery is slower than in a real lab. One storage node and one student machine
have clocks that are hours off, in opposite directions. Two students, one of them on that machine, sign in and
submit a PDF as soon as they can.

`room_told_s`: with only one storage node up, the time until every real node reports which machines are
needed.
"""

import asyncio
import time
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.client import signin
from lms_desktop.client.courses import course
from lms_desktop.client.node_client import NodeClient
from lms_desktop.client.people import people
from lms_desktop.client.people.people import NewPerson
from lms_desktop.client.session import Person, Role, School, Session
from lms_desktop.client.submissions import receipts, submit
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.node.recovery.rollback_check import load_announcement
from lms_desktop.protocol.local import ItemState, JoinSchool, QuorumShortfall
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course
from tests.bench.learners import SimulatedLearners
from tests.client import pdfs
from tests.node.launcher import node_command
from tests.node.processes import NodeProcess, ProcessCluster
from tests.support.polling import until

STORAGE_NODES, OTHERS, SIMULATED = "ABC", "DEFGHIJ", 80
STUDENT_MACHINES = "DJ"
HOUR_MS = 3_600_000
CLOCK_SKEW_MS = 5 * HOUR_MS
TIMEOUT_S = 240.0


@dataclass(frozen=True, slots=True)
class Student:
    """A student's credentials and machine."""

    username: str
    passphrase: str
    machine: NodeProcess
    link: NodeClient


def measure(folder: Path, times: int) -> Mapping[str, float]:
    """Return the worst of `times` cold starts, in seconds from the start of the second storage node."""
    school = ProcessCluster(folder, STORAGE_NODES)
    with ExitStack() as cleanup:
        cleanup.callback(school.close)
        first = school.open().machines[0]
        file = school.provisioning(first)
        for name in OTHERS:
            school.add(name).start().call(JoinSchool(file))
        links = {
            item.name: NodeClient(item.data)
            for item in school.machines
            if item.name in f"A{STUDENT_MACHINES}"
        }
        for link in links.values():
            link.start()
            cleanup.callback(link.close)
        students, assignment = asyncio.run(_set_up(school, links, folder))
        simulated = SimulatedLearners(school, school.leader(), SIMULATED)
        cleanup.callback(simulated.__exit__)
        until(lambda: all(load_announcement(item.data) for item in school.machines[len(STORAGE_NODES) :]))
        runs = [_cold_start(school, simulated, students, assignment, number) for number in range(times)]
        reported_s = _cold_start_without_quorum(school, simulated)
    sign_in_s, receipt_s = (max(durations) for durations in zip(*runs, strict=True))
    return {"room_sign_in_worst_s": sign_in_s, "room_receipt_worst_s": receipt_s, "room_told_s": reported_s}


async def _set_up(
    school: ProcessCluster, links: Mapping[str, NodeClient], folder: Path
) -> tuple[list[Student], int]:
    """Create two students and an assignment."""
    school_info = School(school.cluster_id, "Hill School", "Europe/Oslo")
    admin = Session(
        links["A"], school_info, Person(1, "ada", "Ada Admin", Role.ADMINISTRATOR, 1), school.keys, folder
    )
    invitations = [
        await people.add_person(admin, person=NewPerson(username, username, role))
        for username, role in (
            ("omar", Role.INSTRUCTOR),
            *((f"student{name}", Role.STUDENT) for name in STUDENT_MACHINES),
        )
    ]
    firsts = [
        await signin.open_invitation(links["A"], code=invitation.code, user_data=folder)
        for invitation in invitations
    ]
    instructor, *sessions = [await first.publish() for first in firsts]
    course_id = (await course.create_course(instructor, Course("Testing", "T-1", ""))).record_id
    await course.enrol(instructor, course=course_id, students=tuple(item.person.number for item in sessions))
    due = int(time.time() * 1000) + 24 * HOUR_MS
    content = Assignment("Work", "Hand in a PDF.", None, due, instructor.zone, 2000)
    assignment = (await course.add_assignment(instructor, course=course_id, content=content)).record_id
    machines = {item.name: item for item in school.machines}
    students = [
        Student(first.username, first.passphrase, machines[name], links[name])
        for first, name in zip(firsts[1:], STUDENT_MACHINES, strict=True)
    ]
    return students, assignment


def _cut_power(school: ProcessCluster, simulated: SimulatedLearners) -> None:
    """Kill all machines. The simulated ones restart immediately."""
    school.wait_for_convergence()
    announcement = load_announcement(school.machines[-1].data)
    assert announcement is not None
    simulated.stop()
    for machine in school.machines:
        machine.kill()
    simulated.start(announcement.raw)


def _cold_start_without_quorum(school: ProcessCluster, simulated: SimulatedLearners) -> float:
    """Return the seconds until all running nodes report the two missing storage nodes."""
    _cut_power(school, simulated)
    started_at = time.monotonic()
    on = [machine.start() for machine in school.machines[2:]]
    until(
        lambda: all(
            machine.status.quorum_shortfall == QuorumShortfall(1, tuple(STORAGE_NODES[:2])) for machine in on
        )
    )
    return time.monotonic() - started_at


def _cold_start(
    school: ProcessCluster,
    simulated: SimulatedLearners,
    students: Sequence[Student],
    assignment: int,
    number: int,
) -> tuple[float, float]:
    """Power-cycle the lab, and return the seconds until both students have signed in and have receipts."""
    _cut_power(school, simulated)
    dead = school.machines[number % len(STORAGE_NODES)]
    wrong = school.machines[(number + 1) % len(STORAGE_NODES)]
    ahead_ms = CLOCK_SKEW_MS if number % 2 else -CLOCK_SKEW_MS
    clocks = {wrong: ahead_ms, students[-1].machine: -ahead_ms}
    for machine in reversed(school.machines):  # Storage nodes last.
        if machine is not dead:
            started_at = time.monotonic()
            machine.start(command=node_command(ahead_ms=clocks.get(machine, 0)))

    async def all_students() -> list[tuple[float, float]]:
        return await asyncio.gather(
            *(_sign_in_and_submit(student, assignment, number, started_at) for student in students)
        )

    durations = asyncio.run(all_students())
    dead.start()
    sign_in_s, receipt_s = (max(item) for item in zip(*durations, strict=True))
    return sign_in_s, receipt_s


async def _sign_in_and_submit(
    student: Student, assignment: int, number: int, started_at: float
) -> tuple[float, float]:
    """Return the seconds from `started_at` to sign-in and to the receipt."""
    folder = student.machine.data.parent
    path = pdfs.unique(folder, f"{number}.pdf", number)
    await student.link.hello(timeout_s=TIMEOUT_S)
    session = await signin.sign_in(
        student.link, username=student.username, passphrase=student.passphrase, user_data=folder
    )
    sign_in_s = time.monotonic() - started_at
    prepared = await submit.prepare_submission(session, assignment=assignment, paths=[path])
    item = await submit.submit_files(session, assignment=assignment, prepared=prepared)
    item = await submit.wait_for_submission(session, item=item, until=ItemState.ACCEPTED, timeout_s=TIMEOUT_S)
    versions = (await load_assignment_details(session, assignment=assignment)).versions
    version = next(candidate for candidate in versions if candidate.client_session == item.client_session)
    await receipts.load_receipt(session, version=version, timeout_s=TIMEOUT_S)
    receipt_s = time.monotonic() - started_at
    session.sign_out()
    return sign_in_s, receipt_s

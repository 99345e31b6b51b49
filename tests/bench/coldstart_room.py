"""For `coldstart`: power returns to a room of 90 machines at once, and one of its three keepers stays dead.

Ten are real nodes, seven of them without a vote. 80 are played (`learners.Peers`): they take places at the
voters' feed and pass nothing on, so it takes longer than in a lab. The clocks of a keeper and of a pupil's
machine are hours wrong, one ahead and one behind. Two pupils, there and at a machine whose clock is right,
sign in and hand a PDF in as soon as they can. `room_told_s`: on a morning with one keeper alone, until each
real node tells its screens which machines the school waits for.
"""

import asyncio
import time
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.client import signin
from lms_desktop.client.courses import course
from lms_desktop.client.files.roster import NewPerson
from lms_desktop.client.link import Link
from lms_desktop.client.people import people
from lms_desktop.client.session import Person, Role, School, Session
from lms_desktop.client.work import receipts, submit
from lms_desktop.client.work.assignment import assignment_page
from lms_desktop.node.recovery.rollback_check import remembered
from lms_desktop.protocol.local import Awaited, ItemState, JoinSchool
from lms_desktop.school.assignments import Assignment
from lms_desktop.school.courses import Course
from tests.bench.learners import Peers
from tests.client import pdfs
from tests.node.processes import Lab, Process, until

KEEPERS, OTHERS, PLAYED = "ABC", "DEFGHIJ", 80
SEATS = "DJ"
HOUR_MS = 3_600_000
WRONG_MS = 5 * HOUR_MS
PATIENCE_S = 240.0


@dataclass(frozen=True, slots=True)
class Pupil:
    """Somebody with an account, and the machine where they sit."""

    login: str
    passphrase: str
    machine: Process
    link: Link


def measure(folder: Path, times: int) -> Mapping[str, float]:
    """The worst of so many mornings, in s from the start of the second keeper."""
    school = Lab(folder, KEEPERS)
    with ExitStack() as last:
        last.callback(school.close)
        first = school.open().machines[0]
        file = school.provisioning(first)
        for name in OTHERS:
            school.add(name).start().call(JoinSchool(file))
        links = {each.name: Link(each.data) for each in school.machines if each.name in f"A{SEATS}"}
        for link in links.values():
            link.start()
            last.callback(link.close)
        pupils, assignment = asyncio.run(_open(school, links, folder))
        played = Peers(school, school.leader(), PLAYED)
        last.callback(played.__exit__)
        until(lambda: all(remembered(each.data) for each in school.machines[len(KEEPERS) :]))
        mornings = [_morning(school, played, pupils, assignment, number) for number in range(times)]
        told = _morning_of_one_keeper(school, played)
    signed_in, handed_in = (max(spans) for spans in zip(*mornings, strict=True))
    return {"room_sign_in_worst_s": signed_in, "room_receipt_worst_s": handed_in, "room_told_s": told}


async def _open(school: Lab, links: Mapping[str, Link], folder: Path) -> tuple[list[Pupil], int]:
    """Two pupils with passphrases, and an assignment for them."""
    named = School(school.cluster_id, "Hill School", "Europe/Oslo")
    admin = Session(
        links["A"], named, Person(1, "ada", "Ada Admin", Role.ADMINISTRATOR, 1), school.keys, folder
    )
    slips = [
        await people.add_person(admin, person=NewPerson(login, login, role))
        for login, role in (("omar", Role.INSTRUCTOR), *((f"pupil{seat}", Role.STUDENT) for seat in SEATS))
    ]
    firsts = [await signin.open_invitation(links["A"], words=slip.words, user_data=folder) for slip in slips]
    teacher, *students = [await first.publish() for first in firsts]
    made = (await course.create_course(teacher, Course("Testing", "T-1", ""))).made
    await course.enrol(teacher, course=made, students=tuple(each.person.number for each in students))
    due = int(time.time() * 1000) + 24 * HOUR_MS
    content = Assignment("Work", "Hand in a PDF.", None, due, teacher.zone, 2000)
    assignment = (await course.add_assignment(teacher, course=made, content=content)).made
    machines = {each.name: each for each in school.machines}
    pupils = [
        Pupil(first.login, first.passphrase, machines[seat], links[seat])
        for first, seat in zip(firsts[1:], SEATS, strict=True)
    ]
    return pupils, assignment


def _cut_power(school: Lab, played: Peers) -> None:
    """Of all; those that are played have it back at once."""
    school.agree()
    said = remembered(school.machines[-1].data)
    assert said is not None
    played.stop()
    for machine in school.machines:
        machine.kill()
    played.start(said.raw)


def _morning_of_one_keeper(school: Lab, played: Peers) -> float:
    """Seconds from the power's return until all that are on name the two keepers that are not."""
    _cut_power(school, played)
    began = time.monotonic()
    on = [machine.start() for machine in school.machines[2:]]
    until(lambda: all(machine.status.awaits == Awaited(1, tuple(KEEPERS[:2])) for machine in on))
    return time.monotonic() - began


def _morning(
    school: Lab, played: Peers, pupils: Sequence[Pupil], assignment: int, number: int
) -> tuple[float, float]:
    """Cut the power of all and give it back; seconds until both pupils are signed in, and have a receipt."""
    _cut_power(school, played)
    dead = school.machines[number % len(KEEPERS)]
    wrong = school.machines[(number + 1) % len(KEEPERS)]
    ahead_ms = WRONG_MS if number % 2 else -WRONG_MS
    clocks = {wrong: ahead_ms, pupils[-1].machine: -ahead_ms}
    for machine in reversed(school.machines):  # the keepers last
        if machine is not dead:
            began = time.monotonic()
            machine.start(ahead_ms=clocks.get(machine, 0))

    async def class_() -> list[tuple[float, float]]:
        return await asyncio.gather(*(_work(pupil, assignment, number, began) for pupil in pupils))

    spans = asyncio.run(class_())
    dead.start()
    signed_in, handed_in = (max(each) for each in zip(*spans, strict=True))
    return signed_in, handed_in


async def _work(pupil: Pupil, assignment: int, number: int, began: float) -> tuple[float, float]:
    """Sign in and hand in as soon as it can be done; seconds from `began` to each."""
    folder = pupil.machine.data.parent
    path = pdfs.unlike_any_other(folder, f"{number}.pdf", number)
    await pupil.link.hello(timeout_s=PATIENCE_S)
    session = await signin.sign_in(
        pupil.link, login=pupil.login, passphrase=pupil.passphrase, user_data=folder
    )
    signed_in = time.monotonic() - began
    checked = await submit.check(session, assignment=assignment, paths=[path])
    item = await submit.submit(session, assignment=assignment, checked=checked)
    item = await submit.follow(session, item=item, until=ItemState.ACCEPTED, timeout_s=PATIENCE_S)
    versions = (await assignment_page(session, assignment=assignment)).versions
    version = next(each for each in versions if each.lane == item.lane)
    await receipts.receipt(session, version=version, timeout_s=PATIENCE_S)
    handed_in = time.monotonic() - began
    session.sign_out()
    return signed_in, handed_in

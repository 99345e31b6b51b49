"""Work was accepted, and lost: the school is restarted from a machine that was behind.

One story on real machines, since each part needs the one before: what an administrator types, what the
student's app does by itself, what student and staff see, and what becomes of the other machines.
"""

import asyncio
import os
import shutil
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from lms_desktop.client import signin
from lms_desktop.client.errors import BadFile, BadInput, NodeRefused
from lms_desktop.client.home.inbox import InboxKind
from lms_desktop.client.machines import restarting
from lms_desktop.client.session import Role, Session
from lms_desktop.client.work import claims, receipts
from lms_desktop.client.work.assignment import AssignmentDetails, assignment_page
from lms_desktop.client.work.lost_work import LostWork
from lms_desktop.demo.cluster import verify_on
from lms_desktop.demo.school import DemoSchool, wait_for_voters
from lms_desktop.demo.seats import Seat
from lms_desktop.node.links import school_file
from lms_desktop.node.links.transport import Peer
from lms_desktop.node.machine import identity as identities
from lms_desktop.protocol.local import Identify
from lms_desktop.protocol.peers import MachineStatus
from lms_desktop.trust.receipts import WorkFile
from lms_desktop.trust.signed import HeadAnnouncement
from lms_desktop.views.frame.inbox import place_of
from lms_desktop.views.screen.page import Place
from tests.client import pdfs
from tests.e2e.lab import Classroom, eventually, hand_in, open_classroom
from tests.e2e.test_admin import admin
from tests.node.stations import Station
from tests.views.actor import Actor
from tests.views.runner import Runner

pytestmark = [
    pytest.mark.slow,
    pytest.mark.real_kdf,
    pytest.mark.skipif(os.name != "posix", reason="elsewhere the console alone gives a passphrase"),
]
S = 120.0


@pytest.fixture
def lab(tmp_path: Path) -> Iterator[DemoSchool]:
    made = DemoSchool(tmp_path, ("A", "B", "C"))
    try:
        yield made
    finally:
        made.close()


def test_lost_work_is_claimed_by_itself_and_counts_from_its_first_time(
    lab: DemoSchool, run: Runner, tmp_path: Path
) -> None:
    room = run(open_classroom(lab, students=2), timeout_s=S)
    a, b, c = lab.seats
    mia, work = room.students[0], pdfs.sample(tmp_path)
    secrets = f"ines\n{room.passphrase('ines')}\n"
    with pytest.raises(NodeRefused, match="nothing to restart"):
        run(restarting.outlook(room.admin))

    # A machine of three fetches everything anew; what it held stays beside.
    assert "fetches the school's records anew" in admin("rebuild", "--data", str(b.data), typed=secrets)
    run(eventually(lambda: _is_aside(b)), timeout_s=S)
    run(wait_for_voters(lab.seats, timeout_s=S), timeout_s=S)

    # While A is off, Yusuf hands in at B, for good, and Mia at C; her app keeps the receipt.
    a.kill()
    secret = room.passphrase("yusuf")
    yusuf = run(signin.sign_in(b.link, login="yusuf", passphrase=secret, user_data=b.user_data), timeout_s=S)
    run(hand_in(yusuf, room.assignment, work), timeout_s=S)
    page = run(assignment_page(yusuf, assignment=room.assignment))
    run(_receipt(yusuf, page), timeout_s=S)
    run(hand_in(mia, room.assignment, work), timeout_s=S)
    page = run(assignment_page(mia, assignment=room.assignment))
    first = page.versions[0].stamp
    run(eventually(lambda: _is_kept(mia)), timeout_s=S)
    paper = tmp_path / "r.pdf"
    paper.write_bytes(run(receipts.receipt_pdf(mia, receipt=run(_receipt(mia, page)))))
    run(eventually(lambda: _is_confirmed(paper, c)), timeout_s=S)
    there = run(_boss(lab, c, a))
    run(there.checkpoints.look())
    seen = there.checkpoints.seen.index if there.checkpoints.seen else 0

    # B and C die. A comes back, alone and behind; B is heard for a moment.
    b.kill()
    c.kill()
    run(a.restart(), timeout_s=S)
    boss = run(_boss(lab, a, a))
    outlook = run(_with_a_word_of(b, a, seen + 2, boss), timeout_s=S)
    assert outlook.seen == seen
    assert outlook.ahead == (("B", seen + 2),)
    with pytest.raises(BadInput, match="not the school's name"):
        run(restarting.restart_school(boss, outlook=outlook, typed_name="Another"))
    typed = f"{secrets}{boss.school}\n"
    said = admin("restart-school", "--data", str(a.data), "--retire", "C", typed=typed, user=a.user_data)
    lost = seen + 2 - outlook.last
    assert lost >= 3
    assert f"{lost} records are known to have been made and are not on this machine: they are lost." in said
    assert f"“B” was heard to have {lost} records more than this machine." in said
    assert f"up to record {seen} yourself" in said
    assert "goes on from this machine" in said

    # Mia's app, whose folder lies on a share, claims what was lost as soon as she is there.
    shutil.copytree(c.user_data / "drafts", a.user_data / "drafts", dirs_exist_ok=True)
    desk = Actor(lab, run, "A").sign_in("mia")
    desk.waits(lambda: any("claimed for you" in each.text for each in desk.window.messages.history))
    mia = desk.window.session
    assert mia is not None
    (claim,) = run(
        eventually(lambda: claims.claims(room.instructor, assignment=room.assignment)), timeout_s=S
    )
    assert (claim.name, claim.again) == ("Mia Larsen", None)
    assert not run(assignment_page(mia, assignment=room.assignment)).versions
    desk.window.shell.go(Place("assignment", room.assignment, "Work"))
    desk.reads("Hand the same file in again: that time counts.")
    desk.press("assignment.claim")
    desk.choose_file(paper)
    desk.waits(lambda: any("claimed already" in each.text for each in desk.window.messages.history))
    for other, words in ((work, "no receipt"), (paper, "other work")):
        with pytest.raises(BadFile, match=words):
            run(claims.claim(mia, assignment=room.assignment + (other is paper), path=other))

    # She hands the same file in again: its first time counts. Another file has no such proof.
    assert run(claims.nonce_of(mia, (WorkFile("another.pdf", 1, bytes(32)),))) is None
    desk.page.hand_in.take([work])
    desk.press("handin.submit", settle=False)
    desk.reads("You handed the same file in again: that time counts.")
    (version,) = run(assignment_page(mia, assignment=room.assignment)).versions
    assert version.stamp == first
    desk.leave()
    desk = Actor(lab, run, "A").sign_in("omar")
    (waits,) = [item for item in desk.window.shell.inbox if item.kind is InboxKind.CLAIM]
    place = place_of(waits, Role.INSTRUCTOR)
    assert place is not None
    desk.window.shell.go(place)
    desk.reads("Work lost by the restart, proven by receipts:\nMia Larsen: claimed, accepted first")
    desk.reads("handed in again")
    desk.leave()

    # B follows by itself; C, which was left out, keeps what it has and is told what happened.
    before = len(list(b.data.glob("before-*")))
    b.start()
    c.start()
    run(eventually(lambda: _agree(a, b)), timeout_s=S)
    newest = sorted(b.data.glob("before-*"))[before:]
    assert {"ledger.db", "school.json"} <= {path.name for path in newest[0].iterdir()}
    assert not (newest[0] / "machine.key").exists(), "it is the same machine"
    run(eventually(lambda: _is_back(room, "Yusuf Demir")), timeout_s=S)
    run(eventually(lambda: _is_told(c)), timeout_s=S)
    assert not list(c.data.glob("before-*")), "who does not come along keeps what it has"


def test_what_most_keepers_forgot_comes_back_by_the_button_on_the_machine_that_has_it(
    lab: DemoSchool, run: Runner, tmp_path: Path
) -> None:
    room = run(open_classroom(lab), timeout_s=S)
    a, b, c = lab.seats
    for seat in (a, b):
        seat.stop()
    for seat in (a, b):
        shutil.copytree(seat.data, tmp_path / f"image of {seat.name}")
        run(seat.restart(), timeout_s=S)
    run(hand_in(room.students[0], room.assignment, pdfs.sample(tmp_path)), timeout_s=S)
    run(eventually(lambda: _agree(a, b, c)), timeout_s=S)
    for seat in lab.seats:
        seat.stop()
    for seat in (a, b):
        shutil.rmtree(seat.data)
        (tmp_path / f"image of {seat.name}").rename(seat.data)
        run(seat.restart(), timeout_s=S)
    run(eventually(lambda: _is_led(a)), timeout_s=S)
    run(c.restart(), timeout_s=S)

    desk = Actor(lab, run, "A").sign_in("omar")
    desk.reads("“C” still has them: tell your IT.")
    desk.leave()
    desk = Actor(lab, run, "C").sign_in("ines")
    desk.reads("This computer still has them: bring them back under Machines.")
    desk.press("nav.machines")
    desk.reads("3 of 3 on")
    desk.press("machines.restart")
    dialog = desk.dialog("restart")
    desk.type("restart.name", room.admin.school)
    dialog.main.click()
    desk.closed("restart")
    desk.leave()
    run(eventually(lambda: _agree(a, b, c)), timeout_s=S)
    mia = run(signin.sign_in(a.link, login="mia", passphrase=room.passphrase("mia"), user_data=a.user_data))
    assert run(assignment_page(mia, assignment=room.assignment)).versions
    assert not any(run(seat.status()).forgotten for seat in lab.seats)


async def _is_led(seat: Seat) -> bool:
    return (await seat.status()).leader is not None


async def _is_confirmed(paper: Path, seat: Seat) -> bool:
    """By two of the three voters: the dead one was asked first, perhaps."""
    status, said = await verify_on(paper, seat)
    assert status == 0
    return "true   A majority of the school's voters confirmed just now" in said


async def _is_kept(student: Session) -> bool:
    """Whether the app has kept a receipt, having looked for what there is."""
    assert await LostWork(student).run() == ()
    return bool(list(student.drafts.names("receipt/")))


async def _receipt(session: Session, page: AssignmentDetails) -> receipts.ShownReceipt:
    return await receipts.receipt(session, version=page.versions[0])


async def _boss(school: DemoSchool, seat: Seat, home: Seat) -> Session:
    """The administrator at a seat, with the folder that the app has at another."""
    passphrase = school.people[0].passphrase
    return await signin.sign_in(seat.link, login="ines", passphrase=passphrase, user_data=home.user_data)


async def _is_aside(seat: Seat) -> bool:
    return bool(list(seat.data.glob("before-*"))) and seat.link.connected


async def _agree(*seats: Seat) -> bool:
    if not all(seat.link.connected for seat in seats):
        return False
    return len({(await seat.status()).digest for seat in seats}) == 1


async def _is_back(room: Classroom, name: str) -> bool:
    """Whether lost work is there again with its first time, though its student never signed in since."""
    found = await claims.claims(room.instructor, assignment=room.assignment)
    return any(each.name == name and each.again is not None for each in found)


async def _is_told(seat: Seat) -> bool:
    alarm = (await seat.status()).alarm
    return "from the machine “A”, without this machine" in alarm and "join again" in alarm


async def _with_a_word_of(dead: Seat, at: Seat, index: int, boss: Session) -> restarting.Outlook:
    """The outlook once the machine was heard to have that entry, gone before it could hand over anything."""
    curve = (await at.link.call(Identify())).curve_public
    heard = threading.Event()
    place = Peer(curve, at.host, at.port, at.files_port)
    machine = (await at.link.hello()).machine
    assert machine is not None
    speaking = asyncio.create_task(asyncio.to_thread(_speak_as, dead, {machine: place}, index, heard))

    async def known() -> restarting.Outlook | None:
        found = await restarting.outlook(boss)
        return found if found.ahead else None

    try:
        return await eventually(known)
    finally:
        heard.set()
        await speaking


def _speak_as(seat: Seat, peers: dict[int, Peer], index: int, heard: threading.Event) -> None:
    async def speak() -> None:
        school = school_file.load(seat.data)
        assert school is not None
        identity = identities.start(seat.data)
        station = Station(school.machine, identity=identity)
        station.introduce(cluster_id=school.cluster_id, epoch=school.epoch)
        station.links.set_peers(peers)
        last = HeadAnnouncement(school.machine, school.epoch, 1, 0, index, bytes(32), 0, ())
        word = last.sign(school.cluster_id, identity.signing).raw
        while not heard.is_set():
            now = int(time.time() * 1000)
            words = "voter", 0, 0, "1", now, seat.host, seat.port, seat.files_port
            status = MachineStatus(index, bytes(32), bytes(32), *words, (), word)
            station.links.send(next(iter(peers)), status)
            await asyncio.sleep(0.1)
        await station.close()

    asyncio.run(speak())

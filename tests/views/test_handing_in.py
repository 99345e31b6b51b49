"""A hand-in and what its student does meanwhile, at a real seat."""

from __future__ import annotations

import asyncio
import os
import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from PySide6.QtWidgets import QLabel

from lms_desktop.client import signin
from lms_desktop.client.courses import course
from lms_desktop.client.courses.extensions import close_assignment
from lms_desktop.client.errors import BadFile, NodeRefused, Refused
from lms_desktop.client.home.inbox import InboxKind
from lms_desktop.client.work import receipts, submit
from lms_desktop.client.work.assignment import assignment_page
from lms_desktop.demo.school import DemoSchool, due_in_days
from lms_desktop.protocol.local import ItemState, OutboxItem
from lms_desktop.resources import resource
from lms_desktop.school.assignments import Assignment
from lms_desktop.views.screen.page import Place
from tests.client import pdfs
from tests.e2e import lab
from tests.views.actor import Actor
from tests.views.gate import faults
from tests.views.runner import Runner
from tests.views.school import person

SAMPLE = resource("courses", "sample-profile-1.pdf")
OTHER = resource("courses", "sample-profile-2.pdf")


@pytest.fixture
def assignment(school: DemoSchool, run: Runner) -> int:
    """Set by Omar just now."""
    a, omar = school.seat("A"), person(school, "omar")
    staff = run(signin.sign_in(a.link, login="omar", passphrase=omar.passphrase, user_data=a.user_data))
    (first, *_) = run(course.courses(staff))
    made = run(
        course.add_assignment(
            staff,
            course=first.course,
            content=Assignment("Tides", "Why two a day?", None, due_in_days(5, "17:00"), staff.zone, 1000),
        )
    ).made
    staff.sign_out()
    return made


@pytest.fixture
def zofia(seat: Callable[[str], Actor], assignment: int) -> Actor:
    """At the assignment."""
    actor = seat("A").sign_in("zofia")
    actor.window.shell.go(Place("assignment", assignment))
    actor.settle()
    return actor


@pytest.fixture
def held(monkeypatch: pytest.MonkeyPatch) -> asyncio.Event:
    """Until this is set no file is saved, as if it were a large one."""
    put, gate = submit.put_files, asyncio.Event()

    async def put_late(*words: Any, **more: Any) -> bytes:
        await gate.wait()
        return await put(*words, **more)

    monkeypatch.setattr(submit, "put_files", put_late)
    return gate


async def disk_full(*_words: Any, **_more: Any) -> bytes:
    """In place of saving a file."""
    raise NodeRefused("disk_full", "The disk of this computer is full.")


posix = pytest.mark.skipif(os.name != "posix", reason="elsewhere a process cannot be stopped for a while")


@contextmanager
def cut_off(school: DemoSchool) -> Iterator[None]:
    """Machine A is alone: the school cannot write."""
    others = [seat.pid for seat in school.seats if seat.name != "A" and seat.pid is not None]
    for pid in others:
        os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        for pid in others:
            os.kill(pid, signal.SIGCONT)


def hand_in(actor: Actor, path: Path) -> None:
    """Choose a file and press Submit."""
    actor.page.hand_in.drop.dropped.emit(path)
    actor.waits(lambda: actor.page.hand_in.submit.isVisible())
    actor.press("handin.submit", settle=False)


def kept_text(actor: Actor) -> str:
    """What the dialog for typed work begins with."""
    actor.press("handin.text", settle=False)
    dialog = actor.dialog("text_work")
    actor.settle()
    text = dialog.text.toPlainText()
    dialog.reject()
    actor.closed("text_work")
    return text


def test_typed_work_is_kept_until_it_is_what_was_handed_in(zofia: Actor) -> None:
    zofia.press("handin.text", settle=False)
    dialog = zofia.dialog("text_work")
    dialog.text.setPlainText("Half of my essay")
    dialog.reject()
    zofia.closed("text_work")
    hand_in(zofia, SAMPLE)
    zofia.press("handin.again")
    assert kept_text(zofia) == "Half of my essay"

    zofia.press("handin.text", settle=False)
    dialog = zofia.dialog("text_work")
    zofia.waits(dialog.text.toPlainText)
    zofia.press("text_work.ok", settle=False)
    zofia.press("handin.submit", settle=False)
    zofia.reads("Version 2")
    zofia.press("handin.again")
    assert kept_text(zofia) == ""


def test_whose_work_no_page_shows_is_told_before_handing_in(zofia: Actor, tmp_path: Path) -> None:
    panel = zofia.page.hand_in
    panel.drop.dropped.emit(pdfs.dynamic_form(tmp_path))
    zofia.waits(lambda: panel.submit.isVisible())
    assert any("Print it there to a new PDF" in text.text() for text in panel.findChildren(QLabel))
    assert zofia.window.focusWidget().objectName() == "handin.other", "Enter hands nothing in"


@posix
@pytest.mark.usefixtures("cluster")
def test_a_wrong_file_is_taken_back_while_the_class_cannot_write(zofia: Actor, school: DemoSchool) -> None:
    with cut_off(school):
        hand_in(zofia, OTHER)
        zofia.find("handin.recall")
        assert faults(zofia.window) == []
        zofia.press("handin.recall", settle=False)
        assert "not handed in" in zofia.texts(zofia.dialog("recall"))
        zofia.press("recall.ok", settle=False)
        zofia.find("handin.drop")
        zofia.press("header.status", settle=False)
        table = zofia.find("waiting.items")
        zofia.waits(lambda: table.rows.rows)
        assert "taken back" in table.rows.rows[0].label
        zofia.find("waiting").reject()
        hand_in(zofia, SAMPLE)
        zofia.press("handin.recall", settle=False)
        asked = zofia.dialog("recall")
    zofia.reads("Version 1")
    zofia.reads(SAMPLE.name)
    zofia.press("recall.ok", settle=False)
    zofia.waits(lambda: "handed in already" in asked.problem.text())
    asked.reject()
    assert "Version 2" not in zofia.texts()


@posix
@pytest.mark.usefixtures("cluster")
def test_a_withdrawal_that_has_to_wait_says_so(zofia: Actor, school: DemoSchool) -> None:
    hand_in(zofia, SAMPLE)
    zofia.reads("Version 1")
    with cut_off(school):
        zofia.press("handin.withdraw", settle=False)
        zofia.press("withdraw.ok", settle=False)
        zofia.reads("Taking it back waits on this computer")
        zofia.reads("Version 1 counts until the school's computers have it.")
    zofia.reads("Taken back")


def test_what_is_accepted_can_be_replaced_or_withdrawn_before_it_is_safe(
    zofia: Actor, monkeypatch: pytest.MonkeyPatch
) -> None:
    """No other machine takes a copy for as long as the test runs."""
    ask, follow = receipts.receipt, submit.follow

    async def not_safe(*words: Any, **more: Any) -> receipts.ShownReceipt:
        return replace(await ask(*words, **more), state=ItemState.ACCEPTED)

    async def follow_to_acceptance(*words: Any, until: ItemState, **more: Any) -> OutboxItem:
        item = await follow(*words, until=ItemState.ACCEPTED, **more)
        if until is ItemState.SAFE:
            await asyncio.Event().wait()
        return item

    monkeypatch.setattr(receipts, "receipt", not_safe)
    monkeypatch.setattr(submit, "follow", follow_to_acceptance)
    hand_in(zofia, SAMPLE)
    zofia.reads("Stored on 1 computer")
    zofia.waits(lambda: "Stored on 1 computer" in zofia.window.shell.status.text())
    assert zofia.find("handin.again").isEnabled()
    assert zofia.find("handin.withdraw").isEnabled()


def test_signing_out_waits_until_the_hand_in_is_saved(
    zofia: Actor, assignment: int, held: asyncio.Event, seat: Callable[[str], Actor]
) -> None:
    session = zofia.window.session
    hand_in(zofia, SAMPLE)
    zofia.keys("Ctrl+Shift+Q")
    zofia.reads("Your hand-in is being saved")
    assert "Tides" not in zofia.texts()
    assert faults(zofia.window) == []
    assert not session.locked
    held.set()
    zofia.waits(lambda: zofia.window.session is None)
    again = seat("A").sign_in("zofia")
    assert not any("Going on" in message.text for message in again.window.messages.history)
    again.window.shell.go(Place("assignment", assignment))
    again.reads("Version 1")


def test_who_does_not_wait_finds_it_going_on_when_they_are_back(zofia: Actor, held: asyncio.Event) -> None:
    session = zofia.window.session
    hand_in(zofia, SAMPLE)
    zofia.keys("Ctrl+L")
    zofia.press("saving.leave", settle=False)
    zofia.waits(lambda: session.locked)
    held.set()
    zofia.unlock("zofia")
    zofia.reads("Version 1")


def test_the_window_stays_open_to_tell_that_the_file_could_not_be_saved(
    zofia: Actor, held: asyncio.Event, tmp_path: Path
) -> None:
    file = tmp_path / "work.pdf"
    file.write_bytes(SAMPLE.read_bytes())
    hand_in(zofia, file)
    zofia.window.close()
    zofia.reads("Your hand-in is being saved")
    file.write_bytes(OTHER.read_bytes())
    held.set()
    zofia.reads("The file changed after it was checked")
    assert zofia.window.isVisible()
    assert zofia.run(submit.unfinished(zofia.window.session)) == ()
    zofia.window.close()
    assert not zofia.window.isVisible()


@pytest.mark.parametrize("elsewhere", [False, True])
def test_a_hand_in_that_failed_does_not_come_back_over_a_later_one(
    zofia: Actor,
    assignment: int,
    seat: Callable[[str], Actor],
    monkeypatch: pytest.MonkeyPatch,
    request: pytest.FixtureRequest,
    elsewhere: bool,
) -> None:
    async def is_here() -> bool:
        return bool((await assignment_page(here, assignment=assignment)).versions)

    here = zofia.window.session
    with monkeypatch.context() as failing:
        failing.setattr(submit, "put_files", disk_full)
        with pytest.raises(NodeRefused):
            zofia.run(lab.hand_in(here, assignment, SAMPLE))
    (left,) = zofia.run(submit.unfinished(here))
    assert [each.path for each in left.files] == [SAMPLE]
    if elsewhere:
        request.getfixturevalue("cluster")
        zofia.run(lab.hand_in(seat("B").sign_in("zofia").window.session, assignment, OTHER))
        zofia.run(lab.eventually(is_here))
    else:
        zofia.run(lab.hand_in(here, assignment, OTHER, until=ItemState.SAVED))
    assert zofia.run(submit.unfinished(here)) == ()
    zofia.run(lab.eventually(is_here))


def test_a_hand_in_needs_no_room_in_the_students_own_folder(
    school: DemoSchool, run: Runner, assignment: int, tmp_path: Path
) -> None:
    """A file stands where the folder would be made: nothing can be written there, as over a quota."""
    full = tmp_path / "full"
    full.touch()
    a, zofia = school.seat("A"), person(school, "zofia")
    student = run(signin.sign_in(a.link, login="zofia", passphrase=zofia.passphrase, user_data=full))
    item = run(lab.hand_in(student, assignment, SAMPLE))
    assert item.state in (ItemState.ACCEPTED, ItemState.SAFE)
    student.sign_out()


def test_a_made_pdf_that_could_not_be_saved_is_there_when_it_goes_on(
    zofia: Actor, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The student is told so, and may be at another screen by then."""
    session = zofia.window.session
    zofia.press("handin.text", settle=False)
    zofia.dialog("text_work").text.setPlainText("My essay on tides")
    zofia.press("text_work.ok", settle=False)
    with monkeypatch.context() as failing:
        failing.setattr(submit, "put_files", disk_full)
        zofia.press("handin.submit", settle=False)
        zofia.reads("The disk of this computer is full")
        zofia.press("nav.grades")
        (left,) = zofia.run(submit.unfinished(session))
        assert not left.gone
        zofia.press("header.status", settle=False)
        zofia.reads("goes on when you sign in here again")
        zofia.find("waiting").reject()
        zofia.lock()
    zofia.unlock("zofia")
    zofia.window.shell.go(Place("assignment", left.assignment))
    zofia.reads("Version 1")


def test_a_hand_in_that_failed_is_given_up_for_another_file(
    zofia: Actor, monkeypatch: pytest.MonkeyPatch
) -> None:
    session = zofia.window.session
    with monkeypatch.context() as failing:
        failing.setattr(submit, "put_files", disk_full)
        hand_in(zofia, SAMPLE)
        zofia.reads("The disk of this computer is full")
    zofia.press("handin.other")
    assert zofia.run(submit.unfinished(session)) == ()


def test_a_file_that_changed_meanwhile_is_told_once(
    zofia: Actor, assignment: int, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    session, file = zofia.window.session, tmp_path / "work.pdf"
    file.write_bytes(SAMPLE.read_bytes())
    with monkeypatch.context() as failing:
        failing.setattr(submit, "put_files", disk_full)
        with pytest.raises(NodeRefused):
            zofia.run(lab.hand_in(session, assignment, file))
    file.write_bytes(OTHER.read_bytes())
    (left,) = zofia.run(submit.unfinished(session))
    with pytest.raises(BadFile, match="changed after it was checked"):
        zofia.run(submit.resume(session, unfinished=left))
    assert zofia.run(submit.unfinished(session)) == ()


@pytest.mark.usefixtures("cluster")
def test_what_the_class_did_not_accept_is_not_called_safe(
    zofia: Actor, assignment: int, seat: Callable[[str], Actor]
) -> None:
    session, status = zofia.window.session, zofia.window.shell.status
    staff = seat("C").sign_in("omar").window.session
    zofia.run(close_assignment(staff, assignment=assignment))
    with pytest.raises(Refused):
        zofia.run(lab.hand_in(session, assignment, SAMPLE))
    zofia.waits(lambda: "1 hand-in not accepted" in status.text())
    zofia.press("header.status", settle=False)
    zofia.reads("Not accepted: Hand-in of “Tides”. This assignment is closed.")
    dialog = zofia.dialog("waiting")
    assert "All work is safe" not in zofia.texts(dialog)
    assert faults(dialog) == []
    dialog.reject()
    zofia.run(close_assignment(staff, assignment=assignment, closed=False))
    zofia.run(lab.hand_in(session, assignment, SAMPLE))
    zofia.waits(lambda: "All work safe" in status.text())


def test_who_handed_in_last_is_told_that_an_earlier_version_counts(
    zofia: Actor, assignment: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As when the first still waited on another computer while the second was sent from here."""

    async def unheard_of(*_words: Any) -> None:
        return None

    session, shell = zofia.window.session, zofia.window.shell
    zofia.run(lab.hand_in(session, assignment, SAMPLE))
    with monkeypatch.context() as unaware:
        unaware.setattr(submit, "_last_version", unheard_of)
        zofia.run(lab.hand_in(session, assignment, OTHER))
    zofia.reads("Version 2 does not count, though you handed it in last")
    zofia.waits(lambda: InboxKind.OVERTAKEN in {item.kind for item in shell.inbox})
    (told,) = [item for item in shell.inbox if item.kind is InboxKind.OVERTAKEN]
    assert (told.title, told.number) == ("Your last version does not count: “Tides”", assignment)
    zofia.run(lab.hand_in(session, assignment, OTHER))
    zofia.waits(lambda: "does not count" not in zofia.texts())
    zofia.waits(lambda: InboxKind.OVERTAKEN not in {item.kind for item in shell.inbox})


def test_one_file_is_replaced_and_the_others_stay_unless_they_are_left_out(
    zofia: Actor, tmp_path: Path
) -> None:
    panel = zofia.page.hand_in
    files = [tmp_path / name for name in ("main.py", "notes.txt", "plan.md")]
    for path in files:
        path.write_text(path.name)
    panel.take(files)
    zofia.press("handin.submit", settle=False)
    zofia.reads("main.py and 2 more")
    zofia.press("handin.again")
    files[0].write_text("print('better')")
    panel.take(files[:1])
    zofia.waits(lambda: panel._checked is not None and len(panel._checked.files) == 3)
    assert not panel._keep.isVisible()
    panel.files.select("plan.md")
    zofia.press("handin.remove", settle=False)
    zofia.reads("In your last version and not in this one: plan.md")
    assert faults(zofia.window) == []
    zofia.press("handin.submit", settle=False)
    zofia.reads("Version 2")
    zofia.reads("main.py and 1 more")
    zofia.waits(lambda: not list(zofia.window.session.private.glob("*")))


@posix
def test_bad_files_are_told_and_the_others_go_in_as_they_are_at_last(
    zofia: Actor, assignment: int, tmp_path: Path
) -> None:
    panel, project = zofia.page.hand_in, tmp_path / "work"
    project.mkdir()
    for number in range(98):
        (project / f"{number}.txt").write_text(f"{number}")
    (project / "what: is it?.txt").write_text("A name that Windows forbids")
    (project / "99.txt").symlink_to(tmp_path / "secret.txt")
    panel.take([project])
    zofia.reads("99 files")
    told = zofia.texts(panel)
    assert "Left out: It is a link to another place (work/99.txt)" in told
    assert "Renamed, so that every computer can save it: what: is it?.txt is now what_ is it_.txt" in told

    twin = tmp_path / "twin" / "work"
    twin.mkdir(parents=True)
    (twin / "1.txt").write_text("Another file of that name")
    panel.take([twin])
    zofia.reads("Replaced by the file that you chose last: work/1.txt")
    assert len(panel._checked.files) == 99

    (project / "2.txt").write_text("Written on after it was chosen")
    (project / "3.txt").unlink()
    zofia.press("handin.submit", settle=False)
    zofia.reads("The files were looked at again")
    assert "Left out: The file cannot be read (work/3.txt)" in zofia.texts(panel)
    zofia.press("handin.submit", settle=False)
    zofia.reads("Version 1")
    session = zofia.window.session
    page = zofia.run(assignment_page(session, assignment=assignment))
    work = zofia.run(submit.open_version(session, version=page.standing))
    files = {file.name: file for file in work.files}
    assert len(files) == 98
    assert zofia.run(work.read(files["work/1.txt"])) == b"Another file of that name"
    assert zofia.run(work.read(files["work/2.txt"])) == b"Written on after it was chosen"


def test_whoever_has_no_room_is_named(zofia: Actor, monkeypatch: pytest.MonkeyPatch) -> None:
    """As the node tells it while two keepers are full."""
    panel = zofia.page.hand_in
    item = zofia.run(lab.hand_in(zofia.window.session, panel._assignment, SAMPLE))
    copies = (submit.Copy("B", 0, 100, full=True), submit.Copy("C", 50, 100, full=True))
    panel._on_step(submit.HandInStep(item, 50, 100, copies))
    assert "There is no room for it on B, C: tell your instructor" in panel._kept.text()

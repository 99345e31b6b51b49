"""The headless demo: an end-to-end scenario on three node processes that checks the result of each step.

People act through the client API, as the app does. Their real windows run offscreen for the screenshots.
"""

import contextlib
from pathlib import Path

from lms_desktop.client import signin
from lms_desktop.client.courses import sources
from lms_desktop.client.errors import ClientError, NodeRefused
from lms_desktop.client.files.files import StoredFiles
from lms_desktop.client.grading import grading
from lms_desktop.client.machines import machines
from lms_desktop.client.session import Session
from lms_desktop.client.work import receipts, submit
from lms_desktop.client.work.assignment import MyGrade, assignment_page
from lms_desktop.demo.cluster import find_leader, until, verify_on
from lms_desktop.demo.console import report
from lms_desktop.demo.course import POINTS, DemoCourse, publish, wait_for_write
from lms_desktop.demo.school import DemoSchool
from lms_desktop.demo.seats import PATIENCE_S, DemoError, Seat
from lms_desktop.demo.tutoring import ask_tutor, encoder_advice, has_encoder, host_tutor
from lms_desktop.protocol.local import CatchUp, ItemState
from lms_desktop.translation import _
from lms_desktop.views.frame.offscreen import OffscreenWindow
from lms_desktop.views.screen.page import Place

GRADE = 1_800  # hundredths of a point


class DemoScenario:
    """One run, which writes its screenshots and the receipt to the empty folder `output`."""

    _administrator: Session
    _instructor: Session
    _student: Session
    _classmates: list[Session]
    _course: int
    _assignment: int

    def __init__(self, school: DemoSchool, content: DemoCourse, output: Path) -> None:
        self._school = school
        self._content = content
        self._output = output
        self._receipt = output / "receipt.pdf"
        self._windows: dict[Session, OffscreenWindow] = {}

    async def run(self) -> None:
        """Run and print all steps. The caller stops the nodes.

        Raises:
            DemoError: A step failed; the message says which and why.
        """
        steps = (
            (_("Starting three nodes"), self._start),
            (_("Publishing the course"), self._publish),
            (_("Submitting the assignment"), self._submit),
            (_("Killing the leader"), self._kill_leader),
            (_("Verifying the receipt"), self._verify),
            (_("Grading the submission"), self._grade),
            (_("Asking the tutor"), self._ask),
        )
        try:
            for number, (title, step) in enumerate(steps, start=1):
                report(f"\n[{number}/{len(steps)}] {title}")
                try:
                    await step()
                except (ClientError, OSError) as error:
                    reason = _("It timed out.") if isinstance(error, TimeoutError) else error
                    raise DemoError(
                        _("Step {number} ({title}) failed: {reason}").format(
                            number=number, title=title, reason=reason
                        ),
                        next_step=_("Run the demo with --keep DIR to keep the nodes' logs."),
                    ) from error
        finally:
            await self._close_windows()

    async def _start(self) -> None:
        self._administrator = await self._school.found()
        for seat in self._school.seats:
            line = _("Node {name}: process {pid}, {host}:{port}")
            report(line.format(name=seat.name, pid=seat.pid, host=seat.host, port=seat.port), indent=1)
        self._instructor, students = await self._school.add_people(self._administrator)
        self._student, *self._classmates = students

    async def _publish(self) -> None:
        students = [self._student, *self._classmates]
        self._course, self._assignment = await publish(self._instructor, students, self._content)
        # Materials replicate in the background. Reading one stores it on that node and checks its hash.
        documents = await sources.documents(self._student, course=self._course)
        for file_set in (document.files for document in documents if document.files is not None):
            for seat in self._school.seats:
                stored = StoredFiles(seat.link, file_set.manifest, None, file_set.files)
                for file in stored.files:
                    await stored.read(file)
        report(_("Every node has a copy of the files."), indent=1)
        await self._screenshot("1-course", self._student, Place("course", self._course, item="materials"))

    async def _submit(self) -> None:
        student, (name, data) = self._student, self._content.submission
        path = self._output / name
        path.write_bytes(data)
        checked = await submit.check(student, assignment=self._assignment, paths=[path])
        item = await submit.submit(student, assignment=self._assignment, checked=checked)
        await wait_for_write(student, item, ItemState.SAFE)
        version = (await assignment_page(student, assignment=self._assignment)).versions[0]
        receipt = await receipts.receipt(student, version=version, safe=True, timeout_s=PATIENCE_S)
        self._receipt.write_bytes(await receipts.receipt_pdf(student, receipt=receipt))
        line = _("{student} submitted {file}. It is stored on nodes {nodes}.")
        report(
            line.format(student=student.person.name, file=name, nodes=", ".join(receipt.holders)), indent=1
        )
        await self._screenshot("2-submitted", student, self._assignment_screen("assignment"))

    async def _kill_leader(self) -> None:
        await self._close_windows()
        old = await find_leader(self._school.seats)
        pid = await self._school.kill(old)
        report(_("Killed node {name} (process {pid}).").format(name=old.name, pid=pid), indent=1)
        new = await find_leader(self._school.seats)
        report(_("Node {name} is the new leader.").format(name=new.name), indent=1)
        follower = next(seat for seat in self._school.seats if seat is not old and seat is not new)
        self._administrator = await self._move(self._administrator, new)
        if has_encoder():
            await host_tutor(self._administrator, follower)
        self._instructor = await self._move(self._instructor, new)
        self._student = await self._move(self._student, follower)

        async def shown_offline() -> bool:
            page = await machines.machines_page(self._administrator, ask_tutor=False)
            return any(row.name == old.name and not row.online for row in page.machines)

        await until(shown_offline, _("The killed node is still shown as online."))
        await self._screenshot("3-failover", self._administrator, Place("machines"))

    async def _verify(self) -> None:
        status, output = await verify_on(self._receipt, self._seat_of(self._student))
        (self._output / "receipt-verification.txt").write_text(f"{output}\n", "utf-8")
        report(output, indent=1)
        if status != 0:
            raise DemoError(_("The receipt could not be verified."))

    async def _grade(self) -> None:
        instructor, student, assignment = self._instructor, self._student, self._assignment
        room = await grading.grading_room(instructor, assignment=assignment)
        row = next(row for row in room.rows if row.student == student.person.number)
        work = await grading.open_work(instructor, version=row.versions[0]) if row.versions else None
        if work is None or await work.read(work.files[0]) != self._content.submission[1]:
            raise DemoError(_("The submission is missing or has changed."))
        line = _("{name} opened the submission. It is identical to the submitted file.")
        report(line.format(name=instructor.person.name), indent=1)
        feedback = _("Clear and well organised. Add an example of your own.")
        sent = await grading.save_draft(
            instructor, assignment=assignment, row=row, points=GRADE, feedback=feedback
        )
        assert sent is not None  # there was no earlier draft
        await wait_for_write(instructor, sent.item)
        await self._screenshot("4-grading", instructor, self._assignment_screen("grading"))
        preview = await grading.release_preview(instructor, assignment=assignment)
        await grading.release(instructor, preview=preview)

        async def received() -> MyGrade | None:
            return (await assignment_page(student, assignment=assignment)).grade

        failure = _("The student did not receive the released grade.")
        grade = (await until(received, failure)).content
        if (grade.points, grade.feedback) != (GRADE, feedback):
            raise DemoError(failure)
        line = _("{name} received {score}: {feedback}")
        score = f"{GRADE // 100}/{POINTS // 100}"
        report(line.format(name=student.person.name, score=score, feedback=feedback), indent=1)
        await self._screenshot("5-graded", student, self._assignment_screen("assignment"))

    async def _ask(self) -> None:
        if not has_encoder():
            report(_("Skipped. {reason}").format(reason=encoder_advice()), indent=1)
            return
        exchange = await ask_tutor(self._student, self._course, self._content.question)
        window = self._window(self._student)
        await window.show_answer(exchange, self._content.title)
        self._save("6-tutor", window)

    async def _move(self, session: Session, seat: Seat) -> Session:
        """Sign a person out, and in again on another node once it has applied all committed entries."""

        async def caught_up() -> int | None:
            with contextlib.suppress(NodeRefused):  # during an election
                return await seat.link.call(CatchUp(), timeout_s=PATIENCE_S)
            return None

        session.sign_out()
        await until(caught_up, _("The nodes did not elect a leader."))
        person = next(person for person in self._school.people if person.login == session.person.login)
        session = await signin.sign_in(
            seat.link, login=person.login, passphrase=person.passphrase, user_data=seat.user_data
        )
        report(_("{name} signed in on node {node}.").format(name=person.name, node=seat.name), indent=1)
        return session

    def _seat_of(self, session: Session) -> Seat:
        return next(seat for seat in self._school.seats if seat.link is session.link)

    def _assignment_screen(self, name: str) -> Place:
        return Place(name, self._assignment, self._content.title)

    def _window(self, session: Session) -> OffscreenWindow:
        if session not in self._windows:
            self._windows[session] = OffscreenWindow(session, self._seat_of(session).user_data, PATIENCE_S)
        return self._windows[session]

    async def _screenshot(self, name: str, session: Session, place: Place) -> None:
        window = self._window(session)
        await window.go(place)
        self._save(name, window)

    def _save(self, name: str, window: OffscreenWindow) -> None:
        path = self._output / f"{name}.png"
        path.write_bytes(window.screenshot())
        report(_("Screenshot: {name}").format(name=path.name), indent=1)

    async def _close_windows(self) -> None:
        while self._windows:
            await self._windows.popitem()[1].close()

"""The headless demo: an end-to-end scenario on three node processes that checks the result of each step.

People act through the client API, as the app does. Their real windows run offscreen for the screenshots.
"""

import contextlib
from collections.abc import Sequence
from pathlib import Path

from lms_desktop.client.courses import sources
from lms_desktop.client.errors import ClientError, NodeRequestError
from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.client.grading.grade_drafts import save_grade_draft
from lms_desktop.client.grading.grading_list import load_grading_list, open_submission
from lms_desktop.client.grading.release.grade_release import preview_release, release_grades
from lms_desktop.client.machines import machines
from lms_desktop.client.session import Session
from lms_desktop.client.signin import signin
from lms_desktop.client.submissions import receipts, submit
from lms_desktop.client.submissions.student_assignment import ReleasedGrade, load_assignment_details
from lms_desktop.client.tutor.exchanges import Exchange
from lms_desktop.client.tutor.tutor import get_tutor_state
from lms_desktop.demo.cluster import find_leader, poll_until, verify_on
from lms_desktop.demo.console import report
from lms_desktop.demo.content.people import PASSPHRASE
from lms_desktop.demo.course import POINTS, DemoCourse, publish, wait_for_write
from lms_desktop.demo.default_model import DefaultModel
from lms_desktop.demo.nodes import DEMO_TIMEOUT_S, DemoError, DemoNode
from lms_desktop.demo.school import DemoSchool
from lms_desktop.demo.tutoring import ask_tutor, encoder_advice, has_encoder, host_tutor, require_generated
from lms_desktop.i18n import _
from lms_desktop.protocol.local import CatchUp, ItemState
from lms_desktop.views.screen.page import Route
from lms_desktop.views.shell.offscreen import OffscreenWindow

GRADE = 1_800  # hundredths of a point


class DemoScenario:
    """One run, which writes its screenshots and the receipt to the empty folder `output`."""

    _administrator: Session
    _instructor: Session
    _student: Session
    _classmates: list[Session]
    _course: int
    _assignment: int

    def __init__(
        self,
        school: DemoSchool,
        content: DemoCourse,
        output: Path,
        default_model: DefaultModel | None,
        *,
        requires_model: bool,
    ) -> None:
        """Prepare the run.

        Args:
            default_model: Is added while the first steps run.
            requires_model: The nodes have a model that the user named, and the run fails unless it answers.
        """
        self._default_model = default_model
        self._requires_model = requires_model
        self._school = school
        self._content = content
        self._output = output
        self._tutor_host: DemoNode | None = None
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
        if self._default_model is not None:
            self._default_model.start()
        try:
            for number, (title, step) in enumerate(steps, start=1):
                report(f"\n[{number}/{len(steps)}] {title}")
                try:
                    if self._default_model is not None:
                        await self._default_model.check()
                    await step()
                except (ClientError, OSError) as error:
                    reason = _("The step timed out.") if isinstance(error, TimeoutError) else error
                    raise DemoError(
                        _("Step {number} ({title}) failed: {reason}").format(
                            number=number, title=title, reason=reason
                        ),
                    ) from error
        finally:
            await self._close_windows()
            if self._default_model is not None:
                await self._default_model.close()

    async def _start(self) -> None:
        self._school.prepared_passphrase = PASSPHRASE
        self._administrator = await self._school.create_cluster()
        await self._host_tutor()
        await self._school.confirm_storage_nodes(self._administrator)
        for node in self._school.nodes:
            line = _("Node {name}: process {pid}, {host}:{port}")
            report(line.format(name=node.name, pid=node.pid, host=node.host, port=node.port), indent=1)
        self._instructor, students = await self._school.add_people(self._administrator)
        self._student, *self._classmates = students

    async def _publish(self) -> None:
        students = [self._student, *self._classmates]
        self._course, self._assignment = await publish(self._instructor, students, self._content)
        # Materials replicate in the background. Reading one stores it on that node and checks its hash.
        documents = await sources.list_documents(self._student, course=self._course)
        for file_set in (document.files for document in documents if document.files is not None):
            for node in self._school.nodes:
                stored = StoredFiles(node.link, file_set.manifest, None, file_set.files)
                for file in stored.files:
                    await stored.read(file)
        report(_("Every node has a copy of the files."), indent=1)
        await self._screenshot("1-course", self._student, Route("course", self._course), self._content.title)

    async def _submit(self) -> None:
        student = self._student
        (name, data) = self._content.submission
        path = self._output / name
        path.write_bytes(data)
        checked = await submit.prepare_submission(student, assignment=self._assignment, paths=[path])
        item = await submit.submit_files(student, assignment=self._assignment, prepared=checked)
        await wait_for_write(student, item, ItemState.DURABLE)
        version = (await load_assignment_details(student, assignment=self._assignment)).versions[0]
        receipt = await receipts.load_receipt(
            student, version=version, wait_until_durable=True, timeout_s=DEMO_TIMEOUT_S
        )
        self._receipt.write_bytes(await receipts.render_receipt_pdf(student, receipt=receipt))
        line = _("{student} submitted {file}. It is stored on nodes {nodes}.")
        report(
            line.format(student=student.person.name, file=name, nodes=", ".join(receipt.stored_on)), indent=1
        )
        await self._screenshot(
            "2-submitted", student, self._assignment_screen("assignment"), receipt.short_code, name
        )

    async def _kill_leader(self) -> None:
        await self._close_windows()
        old = await find_leader(self._school.nodes)
        pid = await self._school.kill(old)
        report(_("Killed node {name} (process {pid}).").format(name=old.name, pid=pid), indent=1)
        new = await find_leader(self._school.nodes)
        report(_("Node {name} is the new leader.").format(name=new.name), indent=1)
        follower = next(node for node in self._school.nodes if node is not old and node is not new)
        self._administrator = await self._move(self._administrator, new)
        await self._host_tutor()
        self._instructor = await self._move(self._instructor, new)
        self._student = await self._move(self._student, follower)

        async def shown_offline() -> bool:
            page = await machines.load_overview(self._administrator, include_tutors=False)
            return any(row.name == old.name and not row.online for row in page.machines)

        await poll_until(shown_offline, _("The killed node is still shown as online."))
        await self._screenshot("3-failover", self._administrator, Route("machines"), _("Offline"))

    async def _verify(self) -> None:
        status, output = await verify_on(self._receipt, self._node_of(self._student))
        (self._output / "receipt-verification.txt").write_text(f"{output}\n", "utf-8")
        report(output, indent=1)
        if status != 0:
            raise DemoError(_("The receipt could not be verified."))

    async def _grade(self) -> None:
        instructor = self._instructor
        student = self._student
        assignment = self._assignment
        grading_list = await load_grading_list(instructor, assignment=assignment)
        row = next(row for row in grading_list.rows if row.student == student.person.number)
        submission = await open_submission(instructor, version=row.versions[0]) if row.versions else None
        if submission is None or await submission.read(submission.files[0]) != self._content.submission[1]:
            raise DemoError(_("The submission is missing or has changed."))
        line = _("{name} opened the submission. It is identical to the submitted file.")
        report(line.format(name=instructor.person.name), indent=1)
        feedback = _("Clear and well organised. Add an example of your own.")
        sent = await save_grade_draft(
            instructor, assignment=assignment, row=row, points=GRADE, feedback=feedback
        )
        assert sent is not None  # there was no earlier draft
        await wait_for_write(instructor, sent.item)
        grading = self._assignment_screen("grading", student=row.student)
        await self._screenshot("4-grading", instructor, grading, row.name, feedback)
        preview = await preview_release(instructor, assignment=assignment)
        await release_grades(instructor, preview=preview)

        async def received() -> ReleasedGrade | None:
            return (await load_assignment_details(student, assignment=assignment)).grade

        failure = _("The student did not receive the released grade.")
        grade = (await poll_until(received, failure)).content
        if (grade.points, grade.feedback) != (GRADE, feedback):
            raise DemoError(failure)
        line = _("{name} received {score}: {feedback}")
        score = f"{GRADE // 100}/{POINTS // 100}"
        report(line.format(name=student.person.name, score=score, feedback=feedback), indent=1)
        await self._screenshot("5-graded", student, self._assignment_screen("assignment"), feedback)

    async def _ask(self) -> None:
        await self._school.encoder_download.wait(lambda status: report(status, indent=1))
        if not has_encoder():
            report(_("Skipped. {reason}").format(reason=encoder_advice()), indent=1)
            return
        await self._host_tutor()
        has_default_model = self._default_model is not None and await self._default_model.wait()
        exchange = await ask_tutor(self._student, self._course, self._content.question)
        if self._requires_model or has_default_model:
            await self._check_generated(exchange)
        window = self._window(self._student)
        await window.show_answer(exchange, self._content.title)
        await self._save("6-tutor", window, [self._content.question])

    async def _host_tutor(self) -> None:
        """Give the tutor a running host as soon as it can start, because loading a model takes longest."""
        if not has_encoder() or (self._tutor_host is not None and self._tutor_host.is_alive):
            return
        leader = await find_leader(self._school.nodes)  # it may be about to be killed
        self._tutor_host = next(node for node in self._school.nodes if node.is_alive and node is not leader)
        await host_tutor(self._administrator, self._tutor_host)

    async def _check_generated(self, exchange: Exchange) -> None:
        """Say why the model did not answer, if it did not. Only a model that the user named fails the run."""
        try:
            require_generated(exchange, await get_tutor_state(self._student, course=self._course))
        except DemoError as error:
            if self._requires_model:
                raise
            report(str(error), indent=1)

    async def _move(self, session: Session, node: DemoNode) -> Session:
        """Sign a person out, and in again on another node once it has applied all committed entries."""

        async def caught_up() -> int | None:
            with contextlib.suppress(NodeRequestError):  # during an election
                return await node.link.call(CatchUp(), timeout_s=DEMO_TIMEOUT_S)
            return None

        session.sign_out()
        await poll_until(caught_up, _("The nodes did not elect a leader."))
        person = next(person for person in self._school.people if person.username == session.person.username)
        session = await signin.sign_in(
            node.link, username=person.username, passphrase=person.passphrase, user_data=node.user_data
        )
        report(_("{name} signed in on node {node}.").format(name=person.name, node=node.name), indent=1)
        return session

    def _node_of(self, session: Session) -> DemoNode:
        return next(node for node in self._school.nodes if node.link is session.link)

    def _assignment_screen(self, name: str, student: int | None = None) -> Route:
        return Route(name, self._assignment, self._content.title, student)

    def _window(self, session: Session) -> OffscreenWindow:
        if session not in self._windows:
            self._windows[session] = OffscreenWindow(
                session, self._node_of(session).user_data, DEMO_TIMEOUT_S
            )
        return self._windows[session]

    async def _screenshot(self, name: str, session: Session, route: Route, *expected: str) -> None:
        window = self._window(session)
        await window.navigate(route)
        await self._save(name, window, expected)

    async def _save(self, name: str, window: OffscreenWindow, expected: Sequence[str]) -> None:
        """Save a screenshot once the page shows all of the `expected` texts."""
        path = self._output / f"{name}.png"
        for text in expected:
            if not await window.wait_for_text(text, DEMO_TIMEOUT_S):
                raise DemoError(_("The window does not show “{text}”.").format(text=text), location=path.name)
        path.write_bytes(window.screenshot())
        report(_("Screenshot: {name}").format(name=path.name), indent=1)

    async def _close_windows(self) -> None:
        while self._windows:
            await self._windows.popitem()[1].close()

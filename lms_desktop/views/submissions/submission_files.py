"""The page on which a student reads one of their submissions, with its released annotations."""

from collections.abc import Sequence

from lms_desktop.assessment.annotations import Annotation, number_annotations
from lms_desktop.assessment.code_tests import is_program
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.client.programming.copies import OwnSubmission, TeamSubmission
from lms_desktop.client.programming.suites import load_suite
from lms_desktop.client.submissions.student_assignment import load_released_annotations
from lms_desktop.client.submissions.submit import open_own_submission
from lms_desktop.client.submissions.team_work import TeamVersion, load_team_version
from lms_desktop.i18n import _
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.submissions.submissions import SubmissionRow
from lms_desktop.views.annotations.annotated_view import AnnotatedView
from lms_desktop.views.programming.copy_route import FirstAction, copy_route
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.viewer.file_pages import FilesPage
from lms_desktop.views.widgets.common import button, menu_button


class SubmissionFilesPage(FilesPage):
    """Shows the stored copy of a submission. `route.item` is the student's own version or their team's."""

    reload_on = Changes.GRADES | Changes.SUBMISSIONS

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context, route)
        self._version: SubmissionRow | TeamVersion = route.item
        self.assignment_id = self._version.assignment
        self.body.removeWidget(self.file)
        self.annotated = AnnotatedView(
            self.file, self.tasks, lambda name: self._show(self.chooser.select(name))
        )
        self.body.addWidget(self.annotated, 1)
        self._export = menu_button("annotations", _("&Export"), self.annotated.export_entries(self.files))
        self._export.hide()
        self.file.add_tool(self._export)
        self._run = button(_("Run"), "version.run", icon_name="play", on_click=lambda: self._edit("run"))
        self._test = button(
            _("Run tests"), "version.test", icon_name="check-circle", on_click=lambda: self._edit("test")
        )
        for tool in (self._run, self._test):
            self.file.add_tool(tool)
            tool.hide()
        self.annotated.layer_changed.connect(
            lambda: self._export.setEnabled(self.annotated.layer is not None)
        )

    async def open_files(self) -> StoredFiles:
        """Decrypt the submission, and show the note on the student's own."""
        work: StoredFiles
        if isinstance(self._version, TeamVersion):
            work = await (await self._reload_team_version()).open(self.session)
        else:
            work = own = await open_own_submission(self.session, version=self._version)
            self.note.setText(_("Your note: {note}").format(note=own.note))
            self.note.setVisible(bool(own.note))
        if any(is_program(file.name) for file in work.files):
            self._run.show()
            self.tasks.start(self._offer_tests(), key="tests")
        return work

    async def _offer_tests(self) -> None:
        version = self._version
        suite = await load_suite(self.session, course=version.course, assignment=version.assignment)
        self._test.setVisible(suite.has_tests)

    def _edit(self, action: FirstAction) -> None:
        version = self._version
        if isinstance(version, TeamVersion):
            self.context.navigate(copy_route(TeamSubmission(version.assignment, version.submission), action))
        else:
            self.context.navigate(copy_route(OwnSubmission(version), action))

    async def _reload_team_version(self) -> TeamVersion:
        version = self._version
        try:
            return await load_team_version(
                self.session,
                course=version.course,
                assignment=version.assignment,
                submission=version.submission,
            )
        except InvalidInputError as error:  # The student was taken out of the team while the page was open.
            self._stored = None
            self.chooser.show_files(())
            self.annotated.set_annotations(())
            self.file.close_file(error.message, error.hint)
            raise

    async def _load_annotations(self) -> Sequence[Annotation]:
        version = self._version
        if isinstance(version, TeamVersion):
            return (await self._reload_team_version()).annotations
        released = await load_released_annotations(
            self.session, course=version.course, assignment=version.assignment
        )
        return [annotation for annotation in released if annotation.submission == version.submission]

    async def load(self) -> None:
        """Load the annotations and, the first time, open an annotated file."""
        annotations = await self._load_annotations()
        self.annotated.set_annotations(annotations)
        self.annotated.list.setVisible(bool(annotations))
        self._export.setVisible(bool(annotations))
        await super().load()
        if annotations and not self.is_loaded:
            await self.annotated.open_file_of(number_annotations(annotations)[0][1])

"""Reading a page, file or link of a course, with links to the previous and next item."""

from collections.abc import Callable, Sequence

from PySide6.QtCore import QUrl
from PySide6.QtGui import QResizeEvent

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.courses.versions import get_stored_files
from lms_desktop.client.files.blobs import FileEntry, StoredFiles
from lms_desktop.client.files.recordings import recording_of
from lms_desktop.client.programming.copies import PageExamples
from lms_desktop.documents.preview.sanitizer import render_content
from lms_desktop.i18n import _
from lms_desktop.school.courses.materials import MaterialRow
from lms_desktop.views.plan.actions import PlanActions
from lms_desktop.views.programming.copy_route import copy_route
from lms_desktop.views.programming.examples import ExamplesView
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.screen.plan_steps import STEP_SHORTCUTS, PlanSteps
from lms_desktop.views.viewer.external_links import describe_link, open_in_browser
from lms_desktop.views.viewer.file_actions import FetchBytes
from lms_desktop.views.viewer.file_pages import FilesPage
from lms_desktop.views.viewer.find_bar import TextFindBar
from lms_desktop.views.widgets.common import (
    ElidedLabel,
    EmptyState,
    button,
    hbox,
    icon_button,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.layouts import MAX_TEXT_WIDTH

DESCRIPTION_HEIGHT = 110  # pixels above a file; a longer description scrolls


class ArticleView(ExamplesView):
    """A page's text, centred at a readable line length."""

    def __init__(self, on_try: Callable[[str], object]) -> None:
        super().__init__("page", on_try)
        self.setProperty("kind", "article")

    def resizeEvent(self, event: QResizeEvent) -> None:
        margin = max((self.width() - MAX_TEXT_WIDTH) // 2 - 2 * self.MARGIN, 0)
        if margin != self.viewportMargins().left():
            self.setViewportMargins(margin, 0, margin, 0)
        super().resizeEvent(event)


class MaterialPage(FilesPage):
    """Shows a material, and marks it as read once it has arrived. `route.item` is the course ID."""

    can_project = True
    shortcut_help = (*FilesPage.shortcut_help, *STEP_SHORTCUTS)

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context, route)
        self._revision = 0
        self._url = QUrl()
        self._page_file: tuple[str, FetchBytes] | None = None
        self._title = ElidedLabel("", "display")
        self._edit = button(
            _("&Edit"),
            "reader.edit",
            icon_name="edit",
            on_click=lambda: self.tasks.start(self._open_form(), key="edit"),
        )
        self.article = ArticleView(self._try_example)
        find = TextFindBar("page", self.article)
        self._page_tools = wrap_layout(
            hbox(
                icon_button("search", "page.find", _("Find in this document (Ctrl+F)"), find.open_bar),
                icon_button("download", "page.save", _("Save a copy (Ctrl+S)"), self.save),
                icon_button("print", "page.print", _("Print (Ctrl+P)"), self.print),
                self.build_ask_button("page.ask"),
                gap=2,
            )
        )
        self._page = wrap_layout(vbox(find, self.article))
        self._browse = button(
            _("&Open in browser"),
            "reader.browser",
            kind="primary",
            icon_name="open",
            on_click=lambda: self.tasks.start(open_in_browser(self._url)),
        )
        self._link = EmptyState("globe", "", " ", self._browse)
        self._steps = PlanSteps(context)
        self.file.media_tools_slot = media_tools = wrap_layout(hbox())
        header = wrap_layout(hbox(self._title, media_tools, self._page_tools, self._edit, stretch=0))
        self.body.insertWidget(0, header)
        self.body.insertWidget(1, self._page, 1)
        self.body.addWidget(self._link, 1)
        self.body.addWidget(self._steps)
        self.body.setContentsMargins(20, 4, 20, 6)

    def tutor_route(self) -> Route | None:
        """Return the route to the course's tutor."""
        return Route("ask", self.route.item, self.route.title) if self.route.item else None

    def listed_files(self, files: Sequence[FileEntry]) -> Sequence[FileEntry]:
        """Return the files to list, without subtitle files, which the video player offers itself."""
        return [file for file in files if recording_of(files, file.name) is None]

    async def open_files(self) -> StoredFiles:
        """Return the material's files."""
        row = await courses_api.get_material(self.session, self.route.key)
        return get_stored_files(self.session, row.content)

    async def load(self) -> None:
        row = await courses_api.get_material(self.session, self.route.key)
        course = await courses_api.get_course(self.session, row.course)
        self.course_id = row.course
        self._edit.setVisible(course.is_staff and not course.archived)
        await self._steps.load(row.course, row.material)
        if row.revision != self._revision:
            await self._show_revision(row)
            self._revision = row.revision
            await courses_api.mark_material_read(self.session, row)

    async def _show_revision(self, row: MaterialRow) -> None:
        content = row.content
        self._title.set_full_text(content.title)
        self.export_name = content.title
        shown = self._link if content.link else self.file if content.files else self._page
        for widget in (self._link, self.file):
            widget.setVisible(widget is shown)
        self._page.setVisible(bool(content.text))
        self.article.setAccessibleName(content.title if shown is self._page else _("Description"))
        self.article.update_content(render_content(content.text))
        if shown is self.file:
            self.article.setMaximumHeight(DESCRIPTION_HEIGHT)
            self.body.setStretchFactor(self._page, 0)
        self._page_tools.setVisible(shown is self._page)
        if shown is self.file:
            self._stored = None
            await super().load()
            return
        stored = await self.open_files()
        if content.link:  # Show the destination, instead of opening it unasked.
            self._url = QUrl(content.link)
            self._link.title.setText(describe_link(self._url))
            self._link.message.setText(self._url.toDisplayString())
            self._browse.setAccessibleDescription(describe_link(self._url))
            self._browse.setFocus()
        else:
            self._page_file = stored.files[0].name, lambda: stored.read(stored.files[0])
            self.article.setFocus()

    def _try_example(self, name: str) -> None:
        self.context.navigate(copy_route(PageExamples(self.route.key, self._revision), file=name))

    async def _open_form(self) -> None:
        plan = await load_plan(self.session, self.course_id or 0)
        for item in plan.items:
            if item.record == self.route.key:
                await PlanActions(self, plan).edit(item)

    def save(self) -> None:
        if self._stored is not None and len(self._stored.files) > self.chooser.count() == 1:
            self._save_files()  # a recording with its subtitles
        elif self._page_file is None:
            super().save()
        else:
            self.files.save(*self._page_file)

    def print(self) -> None:
        if self._page_file is None:
            super().print()
        else:
            self.files.print(*self._page_file)

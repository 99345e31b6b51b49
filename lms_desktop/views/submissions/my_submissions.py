"""The My submissions page: a student's submissions in all courses, with receipts."""

from __future__ import annotations

from pathlib import Path

from PySide6.QtCore import Qt

from lms_desktop.client.files.blobs import StoredFiles
from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.formatting import format_datetime, format_size, now_ms
from lms_desktop.client.submissions import my_submissions as api
from lms_desktop.client.submissions.labels import describe_submission
from lms_desktop.client.submissions.submit import open_own_submission
from lms_desktop.i18n import N_, _, format_integer, ngettext
from lms_desktop.school.outcomes import Changes
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.submissions.receipt import ReceiptBox
from lms_desktop.views.submissions.sync_status import PendingRewrapBanner
from lms_desktop.views.viewer.file_actions import FileActions
from lms_desktop.views.widgets.common import (
    Banner,
    Card,
    EmptyState,
    ScrollPage,
    button,
    clear_layout,
    hbox,
    icon_button,
    label,
    make_splitter,
    pill,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import choose_save_path
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.tables import ROW_HEIGHT, Column, Table

MIN_SIDE_PANEL_WIDTH = 360
SIDE_PANEL_WIDTH = 440
MAX_SIDE_PANEL_WIDTH = 560


class SubmissionHistoryPage(Page):
    """Lists submissions, filtered by course, beside the selected submission's receipt."""

    reload_on = Changes.SUBMISSIONS | Changes.GRADES | Changes.ASSIGNMENTS | Changes.COURSES
    shortcut_help = ((N_("Enter"), N_("View the selected submission")),)

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._history = api.SubmissionHistory((), 0)
        self.files = FileActions(self, context, self.tasks)
        zone = context.zone
        self.course = DropDown("my_submissions.course", _("Filter by course"))
        self.course.addItem(_("All courses"), None)
        self.course.elide_to(14)
        self.course.currentIndexChanged.connect(self._filter)
        export = button(
            _("E&xport list ..."),
            "my_submissions.export",
            icon_name="table",
            on_click=self._choose_export_path,
        )
        self._rewrap_banner = PendingRewrapBanner(context, self.tasks)
        self._outbox_banner = Banner("", "warning")
        self.table: Table[api.SubmissionEntry] = Table(
            "my_submissions.list",
            _("Submission history"),
            [
                Column(_("Version"), lambda entry: entry.name, strong=True, tip=lambda entry: entry.name),
                Column(_("Course"), lambda entry: entry.row.course_title, 80, muted=True),
                Column(
                    _("Received"),
                    lambda entry: format_datetime(entry.row.timestamp, zone, now_ms()),
                    120,
                    key=lambda entry: entry.row.timestamp,
                ),
                Column(
                    "",
                    lambda entry: describe_submission(entry.row, zone)[1],
                    110,
                    tone=lambda entry: describe_submission(entry.row, zone)[2],
                ),
            ],
            identity=lambda entry: entry.row.submission,
        )
        self.table.setTextElideMode(Qt.TextElideMode.ElideMiddle)  # Keep the version number visible.
        self.table.setWordWrap(True)
        self.table.verticalHeader().setDefaultSectionSize(ROW_HEIGHT + self.fontMetrics().lineSpacing())
        self.table.row_selected.connect(self._on_select)
        self.table.row_activated.connect(self.view_submission)
        self._detail = vbox(gap=14)
        self.receipt = ReceiptBox(context, self.tasks)
        side = ScrollPage(padding=0, gap=14)
        side.setMinimumWidth(MIN_SIDE_PANEL_WIDTH)
        side.setMaximumWidth(MAX_SIDE_PANEL_WIDTH)
        side.body.addLayout(self._detail)
        side.body.addWidget(self.receipt)
        side.body.addStretch(1)
        panes = (self.table, side)
        splitter = make_splitter(
            "my_submissions.split", _("List and receipt"), *panes, sizes=[556, SIDE_PANEL_WIDTH], gap=16
        )
        header = hbox(label(_("My submissions"), "display"), None, self.course, export)
        content = wrap_layout(
            vbox(
                header,
                splitter,
                self._rewrap_banner,
                self._outbox_banner,
                gap=12,
                margins=(24, 24, 24, 20),
                stretch=1,
            )
        )
        self.set_content(content)

    async def load(self) -> None:
        """Load the student's submissions."""
        self.show_history(await api.load_submission_history(self.session))
        self._rewrap_banner.refresh()

    def show_history(self, history: api.SubmissionHistory) -> None:
        """Update the table, the course filter and the pending submissions banner."""
        self._history = history
        template = ngettext(
            "{n} submission is saved on this computer and will sync automatically.",
            "{n} submissions are saved on this computer and will sync automatically.",
            history.pending_count,
        )
        self._outbox_banner.set_message(
            template.format(n=history.pending_count) if history.pending_count else "", "warning"
        )
        self.course.replace_items((title, number) for number, title in history.courses)
        self._filter()

    @property
    def visible_entries(self) -> tuple[api.SubmissionEntry, ...]:
        """The submissions that match the course filter."""
        course = self.course.currentData()
        return tuple(entry for entry in self._history.entries if course in (None, entry.row.course))

    def _filter(self) -> None:
        entries = self.visible_entries
        self.table.set_rows(entries)
        current = self.table.selected_row()
        if current is not None:
            self._on_select(current)
        elif entries:
            self.table.select(entries[0].row.submission)
        else:
            clear_layout(self._detail)
            self.receipt.show_version(None)
            self._detail.addWidget(
                Card(
                    EmptyState(
                        "receipt",
                        _("No submissions yet"),
                        _("Your submissions and receipts will appear here."),
                    )
                )
            )

    def _on_select(self, entry: api.SubmissionEntry | None) -> None:
        if entry is not None:
            self._show_detail(entry)
            self.receipt.show_version(None if entry.error else entry.row)

    def _show_detail(self, entry: api.SubmissionEntry) -> None:
        description, badge, tone = describe_submission(entry.row, self.context.zone)
        clear_layout(self._detail)
        self._detail.addWidget(label(entry.row.title, "section", wrap=True))
        self._detail.addLayout(
            hbox(label(description, "muted", wrap=True), pill(badge, tone), gap=10, stretch=0)
        )
        if entry.details is not None:
            names = summarize_names([file.name for file in entry.details.files])
            if entry.details.file_list is not None:
                count = entry.details.file_list.count
                names = ngettext("{n} file", "{n} files", count).format(n=format_integer(count))
            summary = f"{names}  ·  {format_size(entry.row.size)}"
            self._detail.addWidget(label(summary, wrap=True))
            view_button = button(
                _("&View"),
                "my_submissions.view",
                icon_name="file",
                on_click=lambda: self.view_submission(entry),
            )
            open_button = button(
                _("&Open assignment"),
                "my_submissions.open",
                icon_name="assignment",
                on_click=lambda: self.context.navigate(
                    Route("assignment", entry.row.assignment, entry.row.course_title)
                ),
            )
            save_button = icon_button(
                "download",
                "my_submissions.save",
                _("Save a copy of {name}").format(name=entry.name),
                lambda: self.files.save_files(entry.name, lambda: self._open(entry)),
            )
            file_buttons = wrap_layout(hbox(view_button, save_button))
            self._detail.addLayout(FlowLayout(file_buttons, open_button, first_at_left=True))
        if entry.error:
            self._detail.addWidget(Banner(entry.error, "warning"))

    def view_submission(self, entry: api.SubmissionEntry) -> None:
        """Open a submission in the viewer, or the quiz that it belongs to."""
        if entry.row.attempt is not None:
            self.context.navigate(Route("assignment", entry.row.assignment, entry.row.course_title))
        elif not entry.error:
            self.context.navigate(Route("version", entry.row.submission, entry.name, entry.row))

    async def _open(self, entry: api.SubmissionEntry) -> StoredFiles:
        return await open_own_submission(self.session, version=entry.row)

    def _choose_export_path(self) -> None:
        choose_save_path(
            self,
            _("Export list"),
            f"{_('My submissions')}.csv",
            lambda path: self.tasks.start(self._export(path)),
        )

    async def _export(self, path: Path) -> None:
        written = await api.export_history_csv(self.session, entries=self.visible_entries, destination=path)
        self.messages.success(_("Exported {name}").format(name=written.name), hint=str(written.parent))

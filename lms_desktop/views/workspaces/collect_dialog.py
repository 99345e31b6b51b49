"""Previews and collects the workspaces of a class."""

from collections.abc import Sequence
from dataclasses import replace

from PySide6.QtWidgets import QProgressBar

from lms_desktop.client.errors import ClientError, InvalidInputError
from lms_desktop.client.formatting import format_time_ago, now_ms
from lms_desktop.client.gradebook import changes
from lms_desktop.client.grading.grading_list import GradingList, GradingRow
from lms_desktop.client.workspaces.collecting import CollectableWork, collect_work, preview_collection
from lms_desktop.i18n import _, ngettext
from lms_desktop.views.grade_changes.preview import confirm_changes
from lms_desktop.views.quizzes.monitor.dialogs import report_waiting
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import button, hbox, label, named, relabel
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.tables import CellCheck, Column, Table


class CollectDialog(Dialog):
    """Lists what will be collected from whom, and how old it is. Staff can untick any student.

    One failure does not stop the others.
    """

    def __init__(
        self, page: Page, grading_list: GradingList, rows: Sequence[GradingRow], *, hide_names: bool
    ) -> None:
        super().__init__(
            page, "collect", _("Collect work"), _("Collect work"), page.messages, risk="visible", width=760
        )
        self._page = page
        self._assignment = grading_list.row
        self._hide_names = hide_names
        self._left_out: set[int] = set()
        self.table: Table[CollectableWork] = Table(
            "collect.students",
            _("Students"),
            [
                Column(
                    _("Student"),
                    lambda work: _("Hidden") if hide_names else work.row.name,
                    180,
                    strong=True,
                    check=CellCheck(self._is_ticked, self._toggle),
                ),
                Column(
                    _("Last saved"),
                    lambda work: (
                        format_time_ago(work.saved_at, page.context.zone, now_ms()) if work.saved_at else ""
                    ),
                    150,
                    key=lambda work: work.saved_at,
                ),
                Column(_("To collect"), _describe, tip=_describe),
            ],
            identity=lambda work: work.row.student,
        )
        self.table.setMinimumHeight(280)
        self._progress = named(QProgressBar(textVisible=False), "collect.progress", _("Progress"))
        text = _(
            "Each student's last synced workspace and typed answer become their submission, labelled as "
            "collected. They can keep working, and resubmit while the assignment is open."
        )
        self._all = button(_("Clear selection"), "collect.all", kind="link", on_click=self._toggle_all)
        self._all.hide()
        self.add(label(text, wrap=True), self.table, hbox(self._all, None))
        self.add_status(self._progress)
        self.on_submit = self._collect
        self.submit_button.setEnabled(False)
        self.tasks.start(self._load(grading_list, rows), on_error=self.show_error)

    async def _load(self, grading_list: GradingList, rows: Sequence[GradingRow]) -> None:
        preview = await preview_collection(self._page.session, grading_list, rows, self._show_progress)
        if self._hide_names:  # The order of the roster would give the names away.
            preview.sort(key=lambda work: (work.saved_at, _describe(work)))
        self.table.set_rows(sorted(preview, key=lambda work: bool(work.skip_reason)))
        self._update_controls()

    @property
    def _due(self) -> list[CollectableWork]:
        return [work for work in self.table.rows.rows if self._is_ticked(work)]

    def _is_ticked(self, work: CollectableWork) -> bool | None:
        return None if work.skip_reason else work.row.student not in self._left_out

    def _toggle(self, work: CollectableWork) -> None:
        self._left_out ^= {work.row.student}
        self._update_controls()

    def _toggle_all(self) -> None:
        rows = self.table.rows.rows
        self._left_out = {work.row.student for work in rows} if self._due else set()
        self.table.update_rows(rows)
        self._update_controls()

    def _update_controls(self) -> None:
        self.submit_button.setEnabled(bool(self._due))
        relabel(self._all, _("Clear selection") if self._due else _("Select all"))
        self._all.setVisible(sum(not work.skip_reason for work in self.table.rows.rows) > 1)

    def _show_progress(self, done: int, total: int) -> None:
        self._progress.setRange(0, total)
        self._progress.setValue(done)
        self._progress.setVisible(done < total)

    async def _collect(self) -> None:
        session = self._page.session
        queued = []
        errors = []
        due = self._due
        edit = changes.set_submitted(self._assignment.assignment, {work.row.student for work in due}, True)
        affected = await changes.preview_changes(session, self._assignment.course, edit)
        if self._hide_names:
            affected = [change._replace(name=_("Hidden")) for change in affected]
        await confirm_changes(self, self._page.context, affected)
        for done, work in enumerate(due, 1):
            try:
                queued.append((work, await collect_work(session, work)))
                self.table.update_rows([replace(work, skip_reason=_("Collected"))])
            except ClientError as error:
                errors.append(replace(work, note=str(error)))
            self._show_progress(done, len(due))
        is_committed = (await session.status()).quorum
        for work, item in queued:
            try:
                is_committed = (
                    is_committed and (await session.wait_for_outcome(item, item.label)).state.is_settled
                )
            except ClientError as error:
                errors.append(replace(work, note=str(error)))
        if errors:
            self.table.update_rows(errors)
            raise InvalidInputError(
                _("Some work could not be collected."), hint=_("See the list, then try again.")
            )
        if is_committed:
            text = ngettext(
                "Collected work from {n} student", "Collected work from {n} students", len(queued)
            )
            self.messages.success(text.format(n=len(queued)))
        else:
            report_waiting(self._page)


def _describe(work: CollectableWork) -> str:
    is_typed = any(file.key == b"" for file in work.files)
    count = len(work.files) + len(work.kept) - is_typed
    current = work.row.current_version
    contents = (
        _("Typed answer") if is_typed else "",
        ngettext("{n} file", "{n} files", count).format(n=count) if count else "",
    )
    parts = [work.skip_reason, work.note] if work.skip_reason else [*contents, work.note]
    if current is not None and not work.skip_reason:
        parts.append(_("Replaces version {number}").format(number=current.number))
    return " · ".join(filter(None, parts))

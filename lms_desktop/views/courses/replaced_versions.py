"""The notice and the dialog about a course's changes that an edit of an older copy replaced."""

from collections.abc import Sequence

from PySide6.QtWidgets import QWidget

from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.formatting import format_datetime, now_ms
from lms_desktop.client.gradebook import replaced_versions
from lms_desktop.client.gradebook.book import Gradebook
from lms_desktop.client.gradebook.loading import GradebookLoader
from lms_desktop.client.gradebook.replaced_versions import ReplacedVersion, load_replaced_versions
from lms_desktop.i18n import _
from lms_desktop.views.grade_changes.preview import confirm_edits
from lms_desktop.views.screen.page import Page, PageContext
from lms_desktop.views.widgets.common import Banner, button, hbox, label, relabel
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.tables import Column, Table

MAX_SHOWN_VALUES = 6
MAX_SHOWN_CHARACTERS = 300


class ReplacedVersionsBanner(Banner):
    """Names a course's replaced changes until an instructor has restored or dismissed them."""

    def __init__(self, page: Page, course_id: int) -> None:
        review = button(_("Review"), "course.replaced_versions")
        review.clicked.connect(lambda: page.tasks.start(self._review(), key="review", busy=review))
        super().__init__("", "warning", review)
        self._page = page
        self._course_id = course_id

    async def load(self) -> None:
        """Look for replaced changes."""
        versions = await load_replaced_versions(self._page.session, self._course_id)
        self.set_message(replaced_versions.summarize_replaced(versions), "warning")

    async def _review(self) -> None:
        page = self._page
        book = (await GradebookLoader.open(page.session, self._course_id)).book
        versions = await load_replaced_versions(page.session, self._course_id)
        ReplacedVersionsDialog(page, page.context, book, versions).open()


class ReplacedVersionsDialog(Dialog):
    """Compares replaced changes with the current versions, and restores or dismisses the selected ones."""

    def __init__(
        self, parent: QWidget, context: PageContext, book: Gradebook, versions: Sequence[ReplacedVersion]
    ) -> None:
        title = _("Replaced changes")
        super().__init__(parent, "replaced_versions", title, _("&Restore"), context.messages, width=720)
        self._context = context
        self._book = book
        self.table: Table[ReplacedVersion] = Table(
            "replaced_versions.table",
            title,
            [
                Column(_("Item"), lambda version: version.name, strong=True),
                Column(_("Saved by"), lambda version: version.row.author_name, 140),
                Column(
                    _("Saved"),
                    lambda version: format_datetime(version.row.timestamp, context.zone, now_ms()),
                    160,
                    key=lambda version: version.row.timestamp,
                ),
            ],
            identity=lambda version: version.row.item,
            multi_select=True,
        )
        self.details = label("", wrap=True, selectable=True)
        keep = button(_("&Keep the current version"), "replaced_versions.keep")
        keep.clicked.connect(lambda: self.tasks.start(self._dismiss(), busy=keep, on_error=self.show_error))
        text = _("This happens when a computer has missed a change, such as a laptop that was offline.")
        self.add(label(text, wrap=True), self.table, self.details, hbox(keep, None))
        self.table.row_selected.connect(self._show_selection)
        self.on_submit = self._restore
        self._show(versions)

    def _show(self, versions: Sequence[ReplacedVersion]) -> None:
        self.table.set_rows(list(versions))
        self.table.selectRow(0)
        self._show_selection()

    def _show_selection(self) -> None:
        selected = self.table.selected_rows()
        keeps_both = bool(selected) and all(version.keeps_both for version in selected)
        relabel(self.submit_button, _("Keep &both") if keeps_both else _("&Restore"))
        self.details.setText(self._describe(selected[0]) if len(selected) == 1 else "")

    def _describe(self, version: ReplacedVersion) -> str:
        if version.replaced is None:
            return _("This version cannot be opened.")
        lines = [
            _("{name} saved another version without having seen this one.").format(
                name=version.row.rival_name
            )
        ]
        for value in version.describe(self._book)[:MAX_SHOWN_VALUES]:
            text = _("{field}: “{replaced}” in this version, and “{current}” now.")
            if value.held == value.current:
                text = _("{field}: changed in this version.")
            replaced = value.held[:MAX_SHOWN_CHARACTERS]
            current = value.current[:MAX_SHOWN_CHARACTERS]
            lines.append(text.format(field=value.field, replaced=replaced, current=current))
        if version.is_of_published_quiz:
            lines.append(
                _(
                    "This quiz was published without the changes to its draft. If you still need them, make "
                    "them in the published quiz."
                )
            )
        elif version.is_of_scheduled_quiz:
            lines.append(
                _(
                    "This quiz was scheduled without the other changes to its draft. To include them, open "
                    "the quiz and schedule it again. If it has been published, make them there."
                )
            )
        elif not version.keeps_both:
            lines.append(_("Restoring it undoes the other change. Release a restored grade again."))
        return "\n".join(lines)

    def _require_selection(self) -> list[ReplacedVersion]:
        if not (selected := self.table.selected_rows()):
            raise InvalidInputError(_("Select a change first."))
        return list(selected)

    async def _restore(self) -> None:
        course_id = self._book.course.course
        # Each restore changes its record's current version, so a second conflict there must be loaded again.
        selected = {version.row.current: version for version in self._require_selection()}.values()
        edits = [edit for version in selected for edit in version.list_edits()]
        await confirm_edits(self, self._context, course_id, *edits)
        for version in selected:
            await replaced_versions.restore_version(self._context.session, version)

    async def _dismiss(self) -> None:
        session = self._context.session
        for version in self._require_selection():
            await replaced_versions.dismiss_version(session, version)
        if remaining := await load_replaced_versions(session, self._book.course.course):
            self._show(remaining)
        else:
            self.accept()

"""The Review tab: problems with the scanned pages, such as missing or repeated ones, and their remedies."""

from collections.abc import Callable
from functools import partial
from typing import NamedTuple

from PySide6.QtCore import Signal
from PySide6.QtWidgets import QWidget

from lms_desktop.client.paper import arranging
from lms_desktop.client.paper.pile import PilePage
from lms_desktop.client.paper.review import PileIssue, PileIssueKind
from lms_desktop.i18n import N_, _, ngettext, pgettext
from lms_desktop.views.paper.dialogs import AttachPagesDialog, IdentifyPageDialog
from lms_desktop.views.paper.editor import PileEditor
from lms_desktop.views.paper.images import ScanImages
from lms_desktop.views.paper.page_groups import PageTile, format_page_count, format_source, student_names
from lms_desktop.views.paper.preview import ScanPreview
from lms_desktop.views.widgets.common import (
    button,
    clear_layout,
    hbox,
    label,
    make_splitter,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.layouts import FlowLayout
from lms_desktop.views.widgets.notifications import Notifier
from lms_desktop.views.widgets.screen_reader import announce
from lms_desktop.views.widgets.tables import Column, Table

_Kind = PileIssueKind
_ISSUE_TEXTS = {
    _Kind.BROKEN_SEQUENCE: (
        N_("Broken page sequence"),
        N_(
            "A page of this photocopy is missing or out of order. Compare the names and handwriting on its "
            "pages, and on the scripts before and after it."
        ),
    ),
    _Kind.PHOTOCOPY: (
        N_("Photocopy"),
        N_(
            "These pages were scanned in a row. Check that one student wrote them all, and assign the script."
        ),
    ),
    _Kind.UNASSIGNED: (N_("No student"), N_("Read the name on the first page, and assign the script.")),
    _Kind.SPARE: (N_("Spare copy"), N_("Read the name on the first page, and assign the script.")),
    _Kind.UNKNOWN: (
        N_("Unknown or extra page"),
        N_("No code was read. It may be an extra sheet, or a page of the test with damaged corners."),
    ),
    _Kind.SEVERAL_PAGES: (
        N_("Several pages in one"),
        N_("These pages overlap or lack corner codes. Scan them one at a time, and discard this image."),
    ),
    _Kind.OTHER_TEST: (
        N_("Another test"),
        N_("This page was printed for another test. Discard it here, and import it there."),
    ),
    _Kind.REPEATED: (N_("Repeated page"), N_("This page was scanned more than once. Keep the better scan.")),
    _Kind.OTHER_COPY: (
        N_("Pages of another copy"),
        N_("These pages were printed for someone else. Reassign them, or keep them as extra pages."),
    ),
    _Kind.TOO_LONG: (N_("Too many pages"), N_("This script is too long. Move or discard its last pages.")),
    _Kind.ABSENT_WITH_PAGES: (N_("Absent, with pages"), N_("This student has pages, but was marked absent.")),
    _Kind.MISSING: (
        N_("Missing page"),
        N_("Find the sheet and scan it. If it is lost, accept it as missing, and grade the rest."),
    ),
    _Kind.BLANK: (N_("Blank page"), N_("This page looks blank. Check it for faint writing.")),
    _Kind.NO_SCRIPT: (N_("No script"), N_("No page has been assigned to this student.")),
    _Kind.ABSENT: (N_("Absent"), N_("This student was marked absent.")),
}
_REMEDIES = {
    _Kind.BROKEN_SEQUENCE: ("assign", "rescan", "discard"),
    _Kind.PHOTOCOPY: ("assign", "discard"),
    _Kind.UNASSIGNED: ("assign", "discard"),
    _Kind.SPARE: ("assign", "discard"),
    _Kind.UNKNOWN: ("identify", "attach", "discard"),
    _Kind.SEVERAL_PAGES: ("rescan", "attach", "discard"),
    _Kind.OTHER_TEST: ("discard", "attach"),
    _Kind.REPEATED: ("keep_left", "keep_right", "photocopies", "show"),
    _Kind.OTHER_COPY: ("assign", "attach", "discard"),
    _Kind.TOO_LONG: ("show",),
    _Kind.ABSENT_WITH_PAGES: ("present", "assign"),
    _Kind.MISSING: ("rescan", "accept", "accept_all"),
    _Kind.BLANK: ("discard", "discard_blank", "attach"),
    _Kind.NO_SCRIPT: ("absent", "all_absent", "rescan"),
    _Kind.ABSENT: ("present",),
}
_ASSISTANTS_REMEDIES = frozenset({"absent", "all_absent", "present"})


class _Remedy(NamedTuple):
    text: str
    run: Callable[[], object]


class ReviewTab(QWidget):
    """Lists the problems with the scanned pages. Once the user fixes a problem, the next is selected."""

    import_requested = Signal()
    pages_requested = Signal(object, bool)
    """Emitted with page IDs to show on the Pages tab, and whether the user wants to assign them."""

    def __init__(
        self, messages: Notifier, editor: PileEditor, images: ScanImages, thumbnails: ScanImages
    ) -> None:
        super().__init__()
        self._messages = messages
        self._editor = editor
        self._images = images
        self._thumbnails = thumbnails
        self._names: dict[int, str] = {}
        self._shown: object = None
        columns: list[Column[PileIssue]] = [
            Column(
                _("Problem"),
                lambda issue: _(_ISSUE_TEXTS[issue.kind][0]),
                190,
                tone=lambda issue: "warning" if issue.is_open else "",
            ),
            Column(_("Details"), self._describe, tip=self._describe),
        ]
        self.table = Table(
            "scripts.issues",
            pgettext("noun", "Review"),
            columns,
            identity=lambda issue: issue.identity,
            sortable=False,
        )
        self.table.row_selected.connect(lambda _issue: self._show_issue())
        self.table.row_activated.connect(lambda _issue: self.focusNextChild())
        self._advice = label("", wrap=True)
        self._remedies = FlowLayout(align_left=True)
        self.left = ScanPreview("scripts.issue_page", images, thumbnails)
        self.right = ScanPreview("scripts.issue_other_page", images, thumbnails)
        remedies = wrap_layout(self._remedies)
        detail = wrap_layout(vbox(remedies, self._advice, hbox(self.left, self.right), stretch=2))
        body = make_splitter(
            "scripts.review_panes", pgettext("noun", "Review"), self.table, detail, sizes=(480, 820), gap=12
        )
        self.setLayout(vbox(body, margins=(0, 8, 0, 0)))

    def show_pile(self) -> None:
        """List the current problems. While the tab is hidden, the first problem stays selected."""
        review = self._editor.review
        is_hidden = not self.isVisible()
        position = 0 if is_hidden else max(self.table.currentIndex().row(), 0)
        self._names = student_names(review)
        self.table.set_rows(review.issues)
        if review.issues and (is_hidden or self.table.selected_row() is None):
            self.table.select(review.issues[min(position, len(review.issues) - 1)].identity)
        self._show_issue()

    def _describe(self, issue: PileIssue) -> str:
        parts = [self._names.get(issue.student, "")]
        if issue.code is not None:
            parts.append(_("Page {number}").format(number=issue.code.page))
        elif len(issue.pages) > 1:
            parts.append(format_page_count(len(issue.pages)))
        if issue.pages and not (issue.student and len(parts) > 1):
            parts.append(format_source(issue.pages[0]))
        return "  ·  ".join(filter(None, parts))

    def _show_issue(self) -> None:
        issue = self.table.selected_row()
        remedies = {} if issue is None else self._list_remedies(issue)
        advice = _("There is nothing to review.") if issue is None else self._advise(issue)
        self._advice.setText(advice)
        self._show_pages(issue)
        shown = issue and issue.identity, [remedy.text for remedy in remedies.values()]
        if shown == self._shown:
            return
        self._shown = shown
        clear_layout(self._remedies)
        for name, remedy in remedies.items():
            control = button(remedy.text, f"scripts.remedy.{name}", on_click=partial(self._run, name))
            self._remedies.addWidget(control)
        announce(self, advice)

    def _advise(self, issue: PileIssue) -> str:
        advice = [_(_ISSUE_TEXTS[issue.kind][1])]
        if issue.kind is _Kind.REPEATED:
            advice.append(_("If the handwriting differs, choose Sort as photocopies."))
        if issue.kind is _Kind.UNKNOWN and (name := self._name_before(issue.pages[0])):
            advice.append(_("The page before it in the file belongs to {name}.").format(name=name))
        if issue.kind in (_Kind.UNKNOWN, _Kind.OTHER_TEST) and (names := self._names_beside(issue.pages[0])):
            text = _("It was in the same image as pages of {names}. Check that no part of it shows on them.")
            advice.append(text.format(names=", ".join(names)))
        photocopies = self._editor.review.pile.photocopies.values()
        if issue.kind is _Kind.NO_SCRIPT and any(len(stack) > 1 for stack in photocopies):
            advice.append(_("If their photocopy lacks a page, the rest may be in a classmate's script."))
        if issue.student in self._editor.review.released:
            advice.append(_("The grade is released. The student sees a new page only after another release."))
        return " ".join(advice)

    def _names_beside(self, page: PilePage) -> list[str]:
        """Return the names of the students who have another page that was cut out of the same image."""
        image = page.scan.file, page.scan.index
        return [
            self._names[student.student]
            for student in self._editor.review.pile.students.values()
            if any(
                other.id != page.id and (other.scan.file, other.scan.index) == image
                for other in student.pages
            )
        ]

    def _name_before(self, page: PilePage) -> str:
        """Return the name of the student who owns the page scanned just before `page`, or "".

        This suggests an owner for an extra sheet, which often has no name but is usually scanned with the
        rest of its script.
        """
        place = page.scan.file, page.scan.index - 1
        for student in self._editor.review.pile.students.values():
            for other in student.pages:
                if (other.scan.file, other.scan.index) == place:
                    return self._names[student.student]
        return ""

    def _show_pages(self, issue: PileIssue | None) -> None:
        is_pair = issue is not None and issue.kind is _Kind.REPEATED
        may_hide_writing = issue is not None and issue.kind in (_Kind.UNKNOWN, _Kind.BLANK)
        self.right.setVisible(is_pair or may_hide_writing)
        if issue is None or not issue.pages:
            self.left.show_page(None)
        elif is_pair:
            self.left.show_page(PageTile(issue.pages[-2], ""), _("Older scan"))
            self.right.show_page(PageTile(issue.pages[-1], ""), _("Newer scan"))
        else:
            tile = PageTile(issue.pages[0], "")
            self.left.show_page(tile, _(_ISSUE_TEXTS[issue.kind][0]))
            self.right.show_page(tile, _("Whole page"), is_whole=True)

    def _run(self, name: str) -> None:
        """Apply the remedy called `name` to the selected problem.

        The focus returns to the list, so that a second Enter cannot apply a remedy to the next problem before
        the user has seen it.
        """
        issue = self.table.selected_row()
        self.table.setFocus()
        if issue is not None and self._editor.waiting.keys().isdisjoint(issue.page_ids):
            self._list_remedies(issue)[name].run()

    def _list_remedies(self, issue: PileIssue) -> dict[str, _Remedy]:
        review = self._editor.review
        remedies = self._all_remedies(issue)
        names = [name for name in _REMEDIES[issue.kind] if name in remedies and not review.is_read_only]
        return {name: remedies[name] for name in names if review.can_sort or name in _ASSISTANTS_REMEDIES}

    def _all_remedies(self, issue: PileIssue) -> dict[str, _Remedy]:
        editor = self._editor
        pages = issue.page_ids
        students = [issue.student]
        remedies = {
            "assign": _Remedy(_("Assign ..."), partial(self.pages_requested.emit, pages, True)),
            "show": _Remedy(_("Show in Pages"), partial(self.pages_requested.emit, pages, False)),
            "discard": _Remedy(
                _("Discard pages") if len(pages) > 1 else _("Discard page"), partial(editor.discard, pages)
            ),
            "rescan": _Remedy(_("Import a new scan ..."), self.import_requested.emit),
            "identify": _Remedy(_("Identify page ..."), partial(self._identify, issue)),
            "attach": _Remedy(_("Attach to a student ..."), partial(self._attach, issue)),
            "keep_left": _Remedy(_("Keep the older scan"), partial(self._keep, issue, -2, -1)),
            "keep_right": _Remedy(_("Keep the newer scan"), partial(self._keep, issue, -1, -2)),
            "photocopies": _Remedy(_("Sort as photocopies"), partial(self._separate_photocopies, issue)),
            "absent": _Remedy(_("Mark absent"), partial(editor.mark_absent, students)),
            "present": _Remedy(_("Mark present"), partial(editor.mark_absent, students, is_absent=False)),
        }
        if issue.code is not None:
            accept = partial(editor.accept_missing, {issue.student: issue.code})
            remedies["accept"] = _Remedy(_("Accept as missing"), accept)
        if not editor.review.pile.runs:
            del remedies["identify"]
        return remedies | self._bulk_remedies(issue)

    def _bulk_remedies(self, selected: PileIssue) -> dict[str, _Remedy]:
        editor = self._editor
        blank = [issue.page_ids[0] for issue in editor.review.issues_of(_Kind.BLANK)]
        remaining = [issue.student for issue in editor.review.issues_of(_Kind.NO_SCRIPT) if issue.is_open]
        remedies = {}
        if len(blank) > 1:
            text = ngettext("Discard {n} blank page", "Discard all {n} blank pages", len(blank))
            remedies["discard_blank"] = _Remedy(text.format(n=len(blank)), partial(editor.discard, blank))
        if len(remaining) > 1:
            count = len(remaining)
            text = ngettext(
                "Mark {n} remaining student absent", "Mark all {n} remaining students absent", count
            )
            remedies["all_absent"] = _Remedy(text.format(n=count), partial(editor.mark_absent, remaining))
        if selected.code is not None:
            number = selected.code.page
            missing = editor.review.missing_pages(number)
            if len(missing) > 1:
                text = ngettext(
                    "Accept page {number} as missing for {n} student",
                    "Accept page {number} as missing for all {n} students",
                    len(missing),
                ).format(number=number, n=len(missing))
                remedies["accept_all"] = _Remedy(text, partial(editor.accept_missing, missing))
        return remedies

    def _preview(self, issue: PileIssue) -> ScanPreview:
        preview = ScanPreview("scripts.dialog_page", self._images, self._thumbnails)
        preview.show_page(PageTile(issue.pages[0], ""), _(_ISSUE_TEXTS[issue.kind][0]))
        return preview

    def _identify(self, issue: PileIssue) -> None:
        IdentifyPageDialog(self, self._messages, self._editor, issue.page_ids[0], self._preview(issue)).open()

    def _attach(self, issue: PileIssue) -> None:
        dialog = AttachPagesDialog(self, self._messages, self._editor, issue.page_ids, self._preview(issue))
        dialog.student.setCurrentIndex(max(dialog.student.findData(issue.student), 0))
        dialog.open()

    def _separate_photocopies(self, issue: PileIssue) -> None:
        student = self._editor.review.pile.students[issue.student]
        pages = [
            page.id for page in (*student.pages, *student.older_scans) if page.copy == issue.pages[0].copy
        ]
        change = partial(arranging.separate_photocopies, pages=pages)
        self._editor.edit_pages(pages, change, _("The photocopies are ready to assign"))

    def _keep(self, issue: PileIssue, kept: int, other: int) -> None:
        """Keep one of two scans of the same page, and discard the other.

        `kept` and `other` are indexes into `issue.page_ids`. Any further scans remain to be decided.
        """
        pages = issue.page_ids
        if len(pages) > 2:
            self._editor.discard([pages[other]])
        else:
            change = partial(arranging.choose_scan, page=pages[kept])
            self._editor.edit_pages(pages, change, _("The other scan was discarded"))

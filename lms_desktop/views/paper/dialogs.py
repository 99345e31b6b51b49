"""Dialogs for sorting scanned pages: splitting them into students' scripts, and assigning single pages."""

from collections.abc import Sequence
from functools import partial

from PySide6.QtWidgets import QWidget

from lms_desktop.client.paper import arranging
from lms_desktop.client.paper.review import PileIssueKind
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.paper.scripts import MAX_SCRIPT_PAGES
from lms_desktop.views.paper.editor import PileEditor
from lms_desktop.views.paper.page_groups import student_names
from lms_desktop.views.paper.preview import ScanPreview
from lms_desktop.views.widgets.common import label, named
from lms_desktop.views.widgets.dialogs import Dialog, form_field
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.notifications import Notifier
from lms_desktop.views.widgets.number_fields import SpinBox

PREVIEW_HEIGHT = 280  # pixels


class SplitPagesDialog(Dialog):
    """Asks how many pages each student's script has, in order to split `total` scanned pages.

    `scope` is a sentence that tells the user which pages will be split.
    """

    def __init__(self, parent: QWidget, messages: Notifier, scope: str, total: int, suggestion: int) -> None:
        super().__init__(parent, "split_pages", _("Split into scripts"), _("&Split"), messages, width=460)
        self._total = total
        self.count = named(SpinBox(), "split_pages.count", _("Pages per script"))
        self.count.setRange(1, min(total, MAX_SCRIPT_PAGES))
        self.count.setValue(suggestion)
        self.count.selectAll()
        self.count.valueChanged.connect(self._describe)
        self._result = label("", "strong", wrap=True)
        hint = _("Count every side that was scanned, including blank backs.")
        self.add(label(scope, wrap=True), form_field(_("&Pages per script"), self.count, hint))
        self.add_status(self._result)
        self._describe()

    def _describe(self) -> None:
        scripts, rest = divmod(self._total, self.count.value())
        text = ngettext("This makes {n} script.", "This makes {n} scripts.", scripts).format(n=scripts)
        if rest:
            warning = ngettext(
                "{n} page is left over: look for an extra or missing sheet as you assign them.",
                "{n} pages are left over: look for an extra or missing sheet as you assign them.",
                rest,
            )
            text = f"{text} {warning.format(n=rest)}"
        self._result.setText(text)


class _PlacePageDialog(Dialog):
    """Base class of the dialogs that ask which student a scanned page belongs to.

    No student is preselected, so that a careless Enter cannot assign the page. The dialog has its own
    preview, because it would cover the name in the preview behind it.
    """

    def __init__(
        self,
        parent: QWidget,
        messages: Notifier,
        name: str,
        title: str,
        students: dict[int, str],
        preview: ScanPreview,
    ) -> None:
        super().__init__(parent, name, title, _("Assign"), messages, width=680)
        self.student = DropDown(f"{name}.student", _("Student"))
        self.student.addItem(_("Choose a student"), 0)
        self.student.replace_items((text, student) for student, text in students.items())
        self.student.currentIndexChanged.connect(lambda index: self.submit_button.setEnabled(index > 0))
        self.submit_button.setEnabled(False)
        self.preview = preview
        preview.setFixedHeight(PREVIEW_HEIGHT)
        self.add(preview, form_field(_("&Student"), self.student))
        self.student.setFocus()


class AttachPagesDialog(_PlacePageDialog):
    """Adds pages to a student's script as extra sheets."""

    def __init__(
        self,
        parent: QWidget,
        messages: Notifier,
        editor: PileEditor,
        pages: Sequence[int],
        preview: ScanPreview,
    ) -> None:
        names = student_names(editor.review)
        super().__init__(parent, messages, "attach_pages", _("Attach to a student"), names, preview)
        self._editor = editor
        self._pages = pages
        self.add(label(_("It goes at the end of their script, as an extra page."), "muted", wrap=True))
        self.accepted.connect(self._attach)

    def _attach(self) -> None:
        change = partial(arranging.attach_extra, pages=self._pages, student=self.student.currentData())
        message = _("Assigned to {name}").format(name=self.student.currentText())
        self._editor.edit_pages(self._pages, change, message)


class IdentifyPageDialog(_PlacePageDialog):
    """Asks which student and printed page a scan belongs to. Students who lack a page are listed first."""

    def __init__(
        self, parent: QWidget, messages: Notifier, editor: PileEditor, page: int, preview: ScanPreview
    ) -> None:
        review = editor.review
        missing = review.issues_of(PileIssueKind.MISSING)
        names = student_names(review)
        students = {
            issue.student: _("{name} (page missing)").format(name=names[issue.student]) for issue in missing
        }
        for student, name in names.items():
            if review.printed_pages(student):
                students.setdefault(student, name)
        super().__init__(parent, messages, "identify_page", _("Identify page"), students, preview)
        self._editor = editor
        self._review = review
        self._page = page
        self._missing = {issue.code for issue in missing}
        self.number = DropDown("identify_page.number", _("Printed page"))
        hint = _("Its marks cannot be read automatically, so you will check them by hand.")
        self.add(form_field(_("&Printed page"), self.number, hint if review.row.quiz else ""))
        self.student.currentIndexChanged.connect(self._list_pages)
        self.accepted.connect(self._identify)

    def _list_pages(self) -> None:
        student = self.student.currentData()
        codes = self._review.printed_pages(student) if student else []
        self.number.clear()
        for code in codes:
            text = _("Page {number} (missing)") if code in self._missing else _("Page {number}")
            self.number.addItem(text.format(number=code.page))
        self.number.setCurrentIndex(next((at for at, code in enumerate(codes) if code in self._missing), 0))

    def _identify(self) -> None:
        student = self.student.currentData()
        code = self._review.printed_pages(student)[self.number.currentIndex()]
        change = partial(arranging.identify_page, page=self._page, student=student, code=code)
        message = _("Assigned to {name}").format(name=student_names(self._review)[student])
        self._editor.edit_pages([self._page], change, message)

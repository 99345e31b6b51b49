"""Previews the rubric in a file before it replaces the one in the editor."""

from collections.abc import Sequence

from PySide6.QtWidgets import QWidget

from lms_desktop.client.grading.rubrics.rubric_text import CriterionText
from lms_desktop.i18n import _
from lms_desktop.import_export.report import ImportRow, ImportStatus
from lms_desktop.views.widgets.common import Banner
from lms_desktop.views.widgets.dialogs import Dialog
from lms_desktop.views.widgets.import_preview import ImportPreview
from lms_desktop.views.widgets.notifications import Notifier


class RubricImportDialog(Dialog):
    def __init__(
        self,
        parent: QWidget,
        messages: Notifier,
        imported: Sequence[CriterionText],
        current: Sequence[CriterionText],
        notes: Sequence[str] = (),
    ) -> None:
        super().__init__(parent, "rubric_import", _("Import rubric"), _("&Import"), messages, width=860)
        titles = {"", *(criterion.title for criterion in imported)}
        if removed := ", ".join(criterion.title for criterion in current if criterion.title not in titles):
            text = _("These criteria are not in the file and will be removed: {titles}.")
            self.add(Banner(text.format(titles=removed), "warning"))
        if notes:
            self.add(Banner(" ".join(notes), "warning"))
        preview = ImportPreview("rubric_import.preview", (_("Criterion"), _("Points")))
        preview.set_rows(
            ImportRow(
                (criterion.title, criterion.points),
                ImportStatus.UNCHANGED if criterion in current else ImportStatus.READY,
                (" · ".join(f"{item.text} ({item.points})" for item in criterion.items),),
            )
            for criterion in imported
        )
        self.add(preview)
        self.submit_button.setFocus()

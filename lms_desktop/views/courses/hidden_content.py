"""Asks whether students get the hidden content of the files that a teacher has chosen."""

from collections.abc import Sequence

from PySide6.QtWidgets import QWidget

from lms_desktop.client.files.file_names import summarize_names
from lms_desktop.client.files.hidden_content import HiddenContent
from lms_desktop.i18n import _
from lms_desktop.views.widgets.common import Banner, vbox
from lms_desktop.views.widgets.dialogs import check_box


class _FileChoice(QWidget):
    """Names some files' hidden content, with a box that includes it."""

    def __init__(self, name: str, text: str, default_outcome: str, default_tone: str) -> None:
        super().__init__()
        self._default_outcome = default_outcome
        self._default_tone = default_tone
        self._contents: Sequence[HiddenContent] = ()
        self._banner = Banner()
        self._box = check_box(name, text)
        self._box.toggled.connect(self._describe)
        self.setLayout(vbox(self._banner, self._box, gap=4))
        self.hide()

    @property
    def _hashes(self) -> set[bytes]:
        return {content.entry.file.sha256 for content in self._contents}

    @property
    def included(self) -> set[bytes]:
        return self._hashes if self._box.isChecked() else set()

    def set_contents(self, contents: Sequence[HiddenContent]) -> None:
        earlier = self._hashes
        self._contents = contents
        if not self._hashes <= earlier:  # The user has not decided about the new file.
            self._box.setChecked(False)
        self._describe()
        self.setVisible(bool(contents))

    def _describe(self) -> None:
        names: dict[str, list[str]] = {}
        for content in self._contents:
            names.setdefault(content.description, []).append(content.entry.file.name)
        lines = [f"{summarize_names(group, shown=3)}: {description}" for description, group in names.items()]
        if self._box.isChecked():
            outcome = _("Students who save the file can read all of it.")
            self._banner.set_message("\n".join([*lines, outcome]), "warning")
        else:
            self._banner.set_message("\n".join([*lines, self._default_outcome]), self._default_tone)


class HiddenContentField(QWidget):
    """Has one choice for the files that can be cleaned, and one for the others.

    They are separate, so that accepting a workbook does not also hand out a presentation's notes.
    """

    def __init__(self, name: str) -> None:
        super().__init__()
        self._removable = _FileChoice(
            f"{name}.include_hidden",
            _("Include this in the students' copy"),
            _("Students get a copy without this. Your original is kept beside it, as a Staff only item."),
            "accent",
        )
        self._fixed = _FileChoice(
            f"{name}.accept_hidden",
            _("Give it to students as it is"),
            _("Hidden content cannot be left out of this file. Remove it yourself, or tick the box."),
            "warning",
        )
        self.setLayout(vbox(self._removable, self._fixed, gap=8))
        self.hide()

    @property
    def unchanged(self) -> set[bytes]:
        """The SHA-256 hashes of the files that students get with their hidden content."""
        return self._removable.included | self._fixed.included

    def set_contents(self, contents: Sequence[HiddenContent]) -> None:
        self._removable.set_contents([content for content in contents if content.is_removable])
        self._fixed.set_contents([content for content in contents if not content.is_removable])
        self.setVisible(bool(contents))

"""The Out of fields of a preview of imported grades."""

from collections.abc import Sequence

from PySide6.QtCore import Signal
from PySide6.QtWidgets import QLabel, QWidget

from lms_desktop.client.grading.offline.column_scales import ColumnScale
from lms_desktop.client.grading.points import format_points
from lms_desktop.i18n import _
from lms_desktop.views.widgets.common import FramelessScrollArea, hbox, label, named, wrap_layout
from lms_desktop.views.widgets.composition import LineEdit

MIN_FIELD_WIDTH = 80  # pixels
FIELD_PADDING = 32  # pixels of a field's width that its text cannot use
MAX_TITLE_LENGTH = 24


class ScaleFields(FramelessScrollArea):
    """One field for each column of marks, in a row that keeps its height, so that nothing else moves."""

    edited = Signal(int, str)
    """The zero-based column, and the text of its field."""

    def __init__(self, prefix: str) -> None:
        super().__init__(QWidget())
        self._prefix = prefix
        self._fields: dict[tuple[int, str], LineEdit] = {}
        self.setWidgetResizable(True)
        self.setFixedHeight(LineEdit().sizeHint().height() + 30)

    def show_scales(self, scales: Sequence[ColumnScale], typed: dict[int, str]) -> None:
        """Show each column's maximum, or what the user typed for it."""
        columns = [(scale.column, scale.title) for scale in scales]
        if columns != list(self._fields):
            self._fields = {key: self._make_field(*key) for key in columns}
            items: list[QWidget] = []
            for (_column, title), field in self._fields.items():
                items += (_make_label(title), field)
            row = wrap_layout(hbox(*items, None))
            self.setWidget(row)
            row.setAutoFillBackground(False)  # `setWidget` turns it on.
        for scale, field in zip(scales, self._fields.values(), strict=True):
            suggestion = "" if scale.out_of is None else format_points(scale.out_of)
            text = typed.get(scale.column, suggestion)
            if field.text() != text:
                field.setText(text)
            field.setPlaceholderText(_("Required") if scale.is_missing else _("By row"))

    def _make_field(self, column: int, title: str) -> LineEdit:
        name = _("“{title}” is out of").format(title=title)
        field = named(LineEdit(), f"{self._prefix}.out_of.{column}", name)
        placeholder_width = max(map(self.fontMetrics().horizontalAdvance, (_("Required"), _("By row"))))
        field.setFixedWidth(max(MIN_FIELD_WIDTH, placeholder_width + FIELD_PADDING))
        field.textEdited.connect(lambda text: self.edited.emit(column, text))
        return field


def _make_label(title: str) -> QLabel:
    short = title if len(title) <= MAX_TITLE_LENGTH else f"{title[: MAX_TITLE_LENGTH - 1]}…"
    return label(_("“{title}” is out of").format(title=short))

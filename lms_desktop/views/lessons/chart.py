"""A poll's question and bars, in any size of type."""

from collections.abc import Sequence

from PySide6.QtCore import QEasingCurve, QEvent, QRect, QSize, Qt, QVariantAnimation, Signal
from PySide6.QtGui import QColor, QPainter, QPaintEvent
from PySide6.QtWidgets import QCheckBox, QSizePolicy, QWidget

from lms_desktop.assessment.prompts import ItemImage
from lms_desktop.assessment.text import item_plain_text
from lms_desktop.client.errors import ClientError
from lms_desktop.client.lessons.steps import Poll, load_images
from lms_desktop.client.lessons.totals import PollBar
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, ngettext
from lms_desktop.views.quizzes.items.item_text import ItemText
from lms_desktop.views.widgets.common import clear_layout, hbox, label, named, restyle, set_visible, vbox
from lms_desktop.views.widgets.direction import mirrored
from lms_desktop.views.widgets.tasks import LatestTask
from lms_desktop.views.widgets.theme import theme

GROW_MS = 250
CORRECT_MARK = "\N{CHECK MARK}"


def describe_count(answered: int, class_size: int) -> str:
    """Return a text such as "19 of 25 answered"."""
    text = ngettext("{n} of {total} answered", "{n} of {total} answered", answered)
    return text.format(n=answered, total=class_size)


class ShareBar(QWidget):
    """A bar that is filled to a fraction. Its `thickness` is a share of the font's height."""

    def __init__(self, thickness: float, tone: str = "accent") -> None:
        super().__init__()
        self._thickness = thickness
        self._tone = tone
        self._fraction = 0.0
        self._growth = QVariantAnimation(self, duration=GROW_MS)
        self._growth.setEasingCurve(QEasingCurve.Type.OutCubic)
        self._growth.valueChanged.connect(lambda _value: self.update())
        self.setSizePolicy(QSizePolicy.Policy.Expanding, QSizePolicy.Policy.Fixed)

    def set_share(self, count: int, total: int, tone: str = "") -> None:
        """Grow or shrink to `count` out of `total`."""
        fraction = min(1.0, count / total) if total else 0.0
        self._tone = tone or self._tone
        if fraction != self._fraction:
            start = self._shown_fraction()
            self._growth.stop()
            self._fraction = fraction
            if self.isVisible():
                self._growth.setStartValue(start)
                self._growth.setEndValue(fraction)
                self._growth.start()
        self.update()

    def _shown_fraction(self) -> float:
        is_growing = self._growth.state() is QVariantAnimation.State.Running
        return float(self._growth.currentValue()) if is_growing else self._fraction

    def sizeHint(self) -> QSize:
        return QSize(40, max(4, round(self._thickness * self.fontMetrics().height())))

    def changeEvent(self, event: QEvent) -> None:
        if event.type() == QEvent.Type.FontChange:
            self.updateGeometry()
        super().changeEvent(event)

    def paintEvent(self, event: QPaintEvent) -> None:
        painter = QPainter(self)
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        painter.setPen(Qt.PenStyle.NoPen)
        radius = min(6, self.height() / 2)
        filled = QRect(0, 0, round(self.width() * self._shown_fraction()), self.height())
        for rect, role in ((self.rect(), "border"), (mirrored(filled, self.rect()), self._tone)):
            painter.setBrush(QColor(theme.colour(role)))
            painter.drawRoundedRect(rect, radius, radius)


class _BarRow(QWidget):
    def __init__(self, name: str, bar: PollBar, images: Sequence[ItemImage], pick: QCheckBox | None) -> None:
        super().__init__()
        self._letter = label(bar.letter, "letter")
        self._letter.setAlignment(Qt.AlignmentFlag.AlignCenter)
        set_visible(self._letter, bool(bar.letter))
        self._count = label("", "strong")
        self._before = label("", "muted")
        self._share = ShareBar(0.6)
        self._share_before = ShareBar(0.22, "field")
        text = ItemText(name, bar.text, images) if bar.text else None
        if text is not None:
            text.setFocusPolicy(Qt.FocusPolicy.NoFocus)
            text.fix_direction(self.isRightToLeft())  # It stays beside its letter, in any language.
        caption = hbox(text, *([pick] if pick else []), self._count, gap=12, stretch=0)
        caption.insertWidget(1, self._before)
        body = vbox(None, caption, self._share, self._share_before, None, gap=3)
        self.setLayout(hbox(self._letter, body, gap=12, stretch=1))
        self.layout().setAlignment(self._letter, Qt.AlignmentFlag.AlignVCenter)
        self._name = " ".join(filter(None, (bar.letter, item_plain_text(bar.text))))

    def changeEvent(self, event: QEvent) -> None:
        super().changeEvent(event)
        if event.type() in (QEvent.Type.FontChange, QEvent.Type.StyleChange) and self.layout() is not None:
            self._fit_letter()

    def _fit_letter(self) -> None:
        side = round(1.5 * self.fontMetrics().height())
        self._letter.setFixedSize(side, side)
        self.layout().setSpacing(side // 3)

    def show_bar(self, bar: PollBar, totals: tuple[int, int] | None) -> None:
        """Show the counts out of the (current, previous) `totals`, or neither them nor the key if None."""
        is_correct = totals is not None and bar.is_correct
        self._fit_letter()
        restyle(self._letter, tone="success" if is_correct else "")
        restyle(self._count, tone="success" if is_correct else "")
        for widget in (self._count, self._share):
            set_visible(widget, totals is not None)
        for widget in (self._before, self._share_before):
            set_visible(widget, totals is not None and bar.before is not None)
        self._letter.setAccessibleName(self._name if totals is None else bar.letter)
        parts = [self._name]
        if totals is not None:
            arrow = "\N{LEFTWARDS ARROW}" if self.isRightToLeft() else "\N{RIGHTWARDS ARROW}"
            self._count.setText(f"{bar.count} {CORRECT_MARK}" if is_correct else str(bar.count))
            self._share.set_share(bar.count, totals[0], "success" if is_correct else "accent")
            self._before.setText(f"{bar.before or 0} {arrow}")
            self._share_before.set_share(bar.before or 0, totals[1])
            parts.append(ngettext("{n} student", "{n} students", bar.count).format(n=bar.count))
            parts.append("" if bar.before is None else _("{n} the time before").format(n=bar.before))
            parts.append(_("Correct") if is_correct else "")
        self._count.setAccessibleName(", ".join(filter(None, parts)))


class PollChart(QWidget):
    """Shows a poll's question above its bars.

    With `can_pick`, each bar of students' own words has a check box. `picked` is emitted with its `typed`
    text and whether it is checked. `resized` is emitted when the content may need another height.
    """

    picked = Signal(str, bool)
    resized = Signal()

    def __init__(self, name: str, session: Session, *, can_pick: bool = False) -> None:
        super().__init__()
        self._name = name
        self._session = session
        self._can_pick = can_pick
        self._poll_key: tuple[int, int] | None = None
        self._images: Sequence[ItemImage] = ()
        self._image_task = LatestTask(self)
        self._shown: tuple[Poll, Sequence[PollBar], tuple[int, int] | None, frozenset[str]] | None = None
        self._layout_key: object = None
        self._rows: list[_BarRow] = []
        self._picks: dict[int, QCheckBox] = {}  # by row
        self.box = vbox(gap=10)
        self.setLayout(self.box)

    @property
    def bars(self) -> Sequence[PollBar]:
        """The bars whose counts are on screen."""
        return self._shown[1] if self._shown and self._shown[2] is not None else ()

    def show_poll(
        self,
        poll: Poll,
        bars: Sequence[PollBar],
        totals: tuple[int, int] | None,
        picks: frozenset[str] = frozenset(),
    ) -> None:
        """Show the bars out of the (current, previous) numbers of answers, or only their options if None."""
        if self._poll_key != (poll.course, poll.id):
            self._poll_key = poll.course, poll.id
            self._images = ()
            self._image_task.stop()
            if poll.content.blob is not None:
                self._image_task.start(self._load_images(poll))
        if self._shown != (poll, bars, totals, picks):
            self._shown = poll, bars, totals, picks
            self._update()

    async def _load_images(self, poll: Poll) -> None:
        try:
            self._images = await load_images(self._session, poll)
        except ClientError:  # Their descriptions stay in their place.
            return
        self._update()

    def _update(self) -> None:
        assert self._shown is not None
        poll, bars, totals, picks = self._shown
        layout_key = (poll.text, len(self._images), [(bar.letter, bar.text, bar.typed) for bar in bars])
        if layout_key != self._layout_key:
            self._layout_key = layout_key
            self._build(poll, bars)
        for row, bar in zip(self._rows, bars, strict=True):
            row.show_bar(bar, totals)
        for number, box in self._picks.items():
            box.setChecked(bars[number].typed in picks)
        self.resized.emit()

    def _build(self, poll: Poll, bars: Sequence[PollBar]) -> None:
        clear_layout(self.box)
        question = ItemText(f"{self._name}.question", poll.text, self._images)
        question.setProperty("role", "lead")
        question.rendered.connect(self.resized)
        self.box.addWidget(question)
        self._picks = {
            number: self._pick_box(bar) for number, bar in enumerate(bars) if bar.typed and self._can_pick
        }
        self._rows = [
            _BarRow(f"{self._name}.option.{number}", bar, self._images, self._picks.get(number))
            for number, bar in enumerate(bars)
        ]
        for row in self._rows:
            self.box.addWidget(row)
        for widget in (question, *self._rows):
            widget.show()  # now, so that the chart can be measured

    def _pick_box(self, bar: PollBar) -> QCheckBox:
        name = _("Show on the projector: {answer}").format(answer=bar.typed)
        box = named(QCheckBox(_("Project")), f"{self._name}.pick", name)
        box.clicked.connect(lambda is_checked: self.picked.emit(bar.typed, is_checked))
        return box

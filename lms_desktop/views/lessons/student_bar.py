"""The bar at the bottom of a student's window: the item that the teacher shows, and the poll."""

import asyncio
import contextlib
from collections.abc import Callable, Sequence
from functools import partial

from PySide6.QtCore import QEvent, QObject, QSize, Qt, QTimer
from PySide6.QtGui import QKeyEvent
from PySide6.QtWidgets import QFrame, QGridLayout, QLabel, QLineEdit, QPushButton, QWidget

from lms_desktop.assessment.items import option_letter
from lms_desktop.assessment.prompts import MAX_ANSWER_LENGTH, ItemImage
from lms_desktop.assessment.text import item_plain_text, needs_rich_text
from lms_desktop.client.errors import ClientError, InvalidInputError, NodeUnreachableError
from lms_desktop.client.lessons.own_answer import OwnPollAnswer
from lms_desktop.client.lessons.steps import BAR_NAME, SHOWN_ITEM_CAPTION, LessonStep, Poll, load_images
from lms_desktop.client.plan.plan_labels import item_icon
from lms_desktop.i18n import _
from lms_desktop.views.lessons.hand_button import HandButton
from lms_desktop.views.quizzes.items.item_text import ItemText, spoken_item_text
from lms_desktop.views.screen.item_routes import item_route
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import (
    ElidedLabel,
    RowButton,
    ScrollPage,
    button,
    clear_layout,
    hbox,
    icon_button,
    label,
    named,
    pill,
    reserve_space,
    restyle,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import line_edit
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.screen_reader import announce
from lms_desktop.views.widgets.tasks import TaskScope

FOCUS_KEY = "F8"
RETRY_S = 1.0
TICK_MS = 250
LAST_SECONDS = 5
"""From here on, the countdown stands out, and a screen reader mentions it once."""
MAX_HEIGHT_SHARE = 0.45
"""A longer question scrolls, so that the page stays usable."""
SHORT_OPTION = 24
"""With no option longer than this many characters, four fit side by side."""


class _PollArea(ScrollPage):
    """As tall as its content, up to a share of the window."""

    def __init__(self) -> None:
        super().__init__(gap=8, padding=0)
        policy = self.sizePolicy()
        policy.setHeightForWidth(True)
        self.setSizePolicy(policy)
        self.widget().installEventFilter(self)

    def heightForWidth(self, width: int) -> int:
        needed = max(self.widget().heightForWidth(width), self.widget().layout().minimumSize().height())
        return min(needed, round(MAX_HEIGHT_SHARE * self.window().height()))

    def sizeHint(self) -> QSize:
        return QSize(400, self.heightForWidth(self.width()))

    def minimumSizeHint(self) -> QSize:
        return QSize(200, 0)

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        if event.type() == QEvent.Type.LayoutRequest:
            self.updateGeometry()
        return super().eventFilter(watched, event)


class LessonBar(QFrame):
    """It never takes the focus by itself. A click on an option leaves the focus where the student types."""

    def __init__(self, context: PageContext, current_assignment: Callable[[], int | None]) -> None:
        super().__init__()
        named(self, "lesson_bar", _(BAR_NAME))
        self._context = context
        self.tasks = TaskScope(context.messages)
        self.step = LessonStep()
        self._poll: Poll | None = None
        self._answer: OwnPollAnswer | None = None
        self._dismissed: Poll | None = None
        self._is_quiet = False
        self._options: list[tuple[QPushButton, QLabel]] = []
        self._field: QLineEdit | None = None
        self._send: QPushButton | None = None
        self._item_icon = IconLabel("page", "accent", 18)
        self._item_title = ElidedLabel("", "strong")
        self._open = button(_("Open"), "lesson_bar.open", on_click=self._open_item)
        caption = label(_(SHOWN_ITEM_CAPTION), "muted")
        self._item_row = wrap_layout(
            hbox(caption, self._item_icon, self._item_title, self._open, gap=10, stretch=2)
        )
        self._heading = ElidedLabel("", "eyebrow")
        self._status = label("", "strong")
        self._dismiss = icon_button("close", "lesson_bar.dismiss", _("Hide the question"), self._hide_poll)
        self._dismiss.setFixedSize(24, 24)
        self._area = _PollArea()
        self._total = pill("", "accent")
        self._time = pill()
        self._ticks = QTimer(self, interval=TICK_MS)
        self._ticks.timeout.connect(self._show_time)
        header = hbox(
            self._heading, self._status, self._total, self._time, reserve_space(self._dismiss), stretch=0
        )
        self._poll_box = wrap_layout(vbox(header, self._area, gap=2))
        self.hand = HandButton(context, current_assignment)
        self._caption = label(_(BAR_NAME), "muted")
        step = vbox(self._poll_box, self._item_row, self._caption, gap=8)
        row = hbox(step, self.hand, gap=12, margins=(24, 8, 24, 10), stretch=0)
        row.setAlignment(self.hand, Qt.AlignmentFlag.AlignBottom)
        self.setLayout(row)

    @property
    def is_empty(self) -> bool:
        return self._poll_box.isHidden() and self._item_row.isHidden() and self.hand.isHidden()

    def set_quiet(self, is_quiet: bool) -> None:
        """Offer nothing but the hand, as during an attempt at a quiz."""
        self._is_quiet = is_quiet
        self.show_parts()

    def show_parts(self) -> None:
        """Show the parts that have something to offer."""
        poll = self.step.poll
        self._poll_box.setVisible(poll is not None and poll != self._dismissed and not self._is_quiet)
        self._item_row.setVisible(self.step.item is not None and not self._is_quiet)
        self._caption.setVisible(self._poll_box.isHidden() and self._item_row.isHidden())
        self.hand.setVisible(self.hand.course is not None)
        self.hand.show_state()

    def show_step(self, step: LessonStep) -> None:
        """Show a step. The bar's owner decides whether the bar itself is visible."""
        before = self.step
        self.step = step
        self.hand.follow(step.course)
        self.show_parts()
        if step.item is not None:
            self._item_icon.set_icon(item_icon(step.item), "accent")
            self._item_title.set_full_text(step.item.title)
            self._open.setAccessibleName(_("Open {title}").format(title=step.item.title))
            if before.item is None or before.item.plan_id != step.item.plan_id:
                announce(self._item_row, _("Now in class: {title}").format(title=step.item.title))
        poll = step.poll
        earlier = self._poll
        self._poll = poll
        if poll is None:
            self.tasks.cancel()
            self._ticks.stop()
            self._answer = None
            self._clear()
        elif earlier is None or (earlier.course, earlier.id) != (poll.course, poll.id):
            self._start_poll(poll)
        elif poll != earlier and self._answer is not None:
            self.tasks.start(self._show_outcome(self._answer, poll), key="refresh")

    def _start_poll(self, poll: Poll) -> None:
        self.tasks.cancel()
        self._answer = OwnPollAnswer(self._context.session, poll, self._answer)
        focused = self.window().focusWidget()
        has_focus = focused is not None and self.isAncestorOf(focused)
        if has_focus:
            self.setFocus()  # while the last question's controls are deleted
        self._build(poll, ())
        if has_focus:
            first_control = self._field or self._options[0][0]
            first_control.show()  # now, because a hidden control cannot take the focus
            self.focus_first()
        hint = _("Press {key} to answer.").format(key=FOCUS_KEY) if poll.is_open and not has_focus else ""
        if not poll.ends_round:
            announce(self._poll_box, f"{poll.heading}: {spoken_item_text(poll.text)} {hint}".strip())
        self.tasks.start(self._load_answer(self._answer, poll), key="refresh")
        if poll.content.blob is not None:
            self.tasks.start(self._load_images(poll))

    async def _load_answer(self, answer: OwnPollAnswer, poll: Poll) -> None:
        with contextlib.suppress(ClientError):  # They can still answer, and it counts once.
            await answer.refresh(poll)
        if self._field is not None and answer.response is not None and not self._field.text():
            self._field.setText(answer.response.value())
        self._show_answer()

    async def _show_outcome(self, answer: OwnPollAnswer, poll: Poll) -> None:
        await self._load_answer(
            answer, poll
        )  # first, because another computer may have the answer that counts
        outcome = poll.heading if poll.ends_round else self._status.text()
        announce(self._poll_box, f"{outcome} {self._total.text()}".strip())

    async def _load_images(self, poll: Poll) -> None:
        with contextlib.suppress(ClientError):  # Their descriptions stay in their place.
            self._build(poll, await load_images(self._context.session, poll))

    def _clear(self) -> None:
        clear_layout(self._area.body)
        self._options = []
        self._field = None
        self._send = None

    def _build(self, poll: Poll, images: Sequence[ItemImage]) -> None:
        typed = self._field.text() if self._field is not None and images else ""
        self._clear()
        body = self._area.body
        question = ItemText("lesson_bar.question", poll.text, images)
        question.setProperty("role", "lead")
        body.addWidget(question)
        if poll.options:
            body.addLayout(self._build_options(poll, images))
        else:
            self._field = line_edit(
                "lesson_bar.answer", spoken_item_text(poll.text), typed, MAX_ANSWER_LENGTH
            )
            self._field.setPlaceholderText(poll.placeholder)
            self._field.returnPressed.connect(self._enter)
            self._field.textEdited.connect(self._show_answer)
            self._send = button(_("Send"), "lesson_bar.send", kind="primary", on_click=self._enter)
            body.addLayout(hbox(self._field, self._send, stretch=0))
        self._show_answer()

    def _build_options(self, poll: Poll, images: Sequence[ItemImage]) -> QGridLayout:
        grid = QGridLayout()
        grid.setSpacing(8)
        is_short = all(len(item_plain_text(text)) <= SHORT_OPTION for text in poll.options)
        columns = min(len(poll.options), 4 if is_short else 2)
        for position, text in enumerate(poll.options):
            name = f"lesson_bar.option.{position}"
            letter = label(option_letter(position), "letter")
            letter.setAlignment(Qt.AlignmentFlag.AlignCenter)
            letter.setFixedSize(30, 30)
            caption: QWidget = label(item_plain_text(text), wrap=True)
            if needs_rich_text(text):
                caption = ItemText(f"{name}.text", text, images)
                caption.fix_direction(self.isRightToLeft())
                caption.setAttribute(Qt.WidgetAttribute.WA_TransparentForMouseEvents)
            parts = (letter, caption) if text else (None, letter, None)
            spoken = f"{letter.text()} {spoken_item_text(text)}".strip()
            option = RowButton(name, spoken, hbox(*parts, gap=10, margins=(8, 6, 10, 6)), kind="option")
            option.setCheckable(True)
            option.setFocusPolicy(Qt.FocusPolicy.TabFocus)
            option.clicked.connect(partial(self._choose, position))
            self._options.append((option, letter))
            grid.addWidget(option, *divmod(position, columns))
            grid.setColumnStretch(position % columns, 1)
        return grid

    def _show_answer(self) -> None:
        poll = self._poll
        answer = self._answer
        if poll is None or answer is None:
            return
        focused = self.window().focusWidget()
        if not poll.is_open and isinstance(focused, QPushButton) and self._area.isAncestorOf(focused):
            self.setFocus()  # Disabling the button would send the focus to the page, at every question.
        for position, (option, letter) in enumerate(self._options):
            tone = answer.tone_of(poll, position)
            option.setChecked(position in answer.chosen)
            option.setEnabled(poll.is_open)
            restyle(option, verdict=tone)
            restyle(letter, tone=tone)
        text, tone = answer.describe(poll, self._field.text() if self._field else None)
        if self._field is not None and self._send is not None:
            self._field.setReadOnly(not poll.is_open)
            self._send.setEnabled(poll.is_open)
            if not poll.is_open:
                self._field.setText(answer.response.value() if answer.response else "")
        self._heading.set_full_text(poll.heading)
        self._status.setText("" if poll.ends_round else text)
        restyle(self._status, tone=tone)
        self._total.setText(answer.describe_total())
        self._total.setVisible(bool(self._total.text()))
        self._area.setHidden(poll.ends_round)
        self._dismiss.setVisible(not poll.is_open)
        self._show_time()

    def _show_time(self) -> None:
        left_s = self._answer.countdown.left_s if self._answer else None
        self._time.setVisible(left_s is not None)
        if not left_s:
            self._ticks.stop()
        elif not self._ticks.isActive():
            self._ticks.start()
        if self._answer is None or left_s is None:
            return
        self._time.setText(self._answer.countdown.describe())
        tone = "warning" if left_s <= LAST_SECONDS else ""
        if tone != (self._time.property("tone") or ""):
            restyle(self._time, tone=tone)
            if tone and not self._answer.is_sent:
                announce(self._time, self._time.text())

    def _choose(self, position: int, _is_checked: bool = False) -> None:
        if self._answer is not None and self._poll is not None and self._poll.is_open:
            self._answer.choose(position)
            self.tasks.start(self._deliver(self._answer), key="send")
            self._show_answer()

    def _enter(self) -> None:
        if self._answer and self._poll and self._poll.is_open and self._field and self._field.text().strip():
            try:
                self._answer.enter(self._field.text())
            except InvalidInputError as error:
                self._status.setText(error.message)
                restyle(self._status, tone="warning")
                announce(self, error.message)
                return
            self.tasks.start(self._deliver(self._answer), key="send")
            self._show_answer()

    async def _deliver(self, answer: OwnPollAnswer) -> None:
        """Send the answer until another computer has it. The student's own node may be restarting."""
        while True:
            with contextlib.suppress(NodeUnreachableError):
                await answer.send()
            self._show_answer()
            if answer.is_sent:
                announce(self, self._status.text())
            if self._poll is None or not answer.needs_sending(self._poll):
                return
            await asyncio.sleep(RETRY_S)

    def _hide_poll(self) -> None:
        self._dismissed = self._poll
        self.show_parts()
        self.setVisible(not self.is_empty)

    def _open_item(self) -> None:
        if self.step.plan is not None and self.step.item is not None:
            self._context.navigate(item_route(self.step.plan, self.step.item))

    def focus_first(self) -> None:
        """Move the focus to the answer, or else to the shown item or the hand."""
        options = (option for option, _letter in self._options)
        controls = (self._field, *options, self._dismiss, self._open, self.hand.button)
        for control in controls:
            if control is not None and control.isVisible() and control.isEnabled():
                control.setFocus(Qt.FocusReason.TabFocusReason)
                return

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """While the focus is in the bar, an option's letter or number chooses it."""
        for position, (option, _letter) in enumerate(self._options):
            if option.isVisible() and event.text().upper() in (option_letter(position), str(position + 1)):
                option.setFocus(Qt.FocusReason.TabFocusReason)  # A screen reader then says what was chosen.
                self._choose(position)
                return
        super().keyPressEvent(event)

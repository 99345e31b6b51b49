"""The teacher's view of the current poll, and the buttons that move it on."""

from collections.abc import Callable, Coroutine
from typing import Any

from PySide6.QtCore import QSignalBlocker, Qt, Signal
from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.items import option_letter
from lms_desktop.client.lessons import teaching
from lms_desktop.client.lessons.teaching import PollCounter
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.views.lessons.chart import PollChart, describe_count
from lms_desktop.views.lessons.feed import LessonFeed
from lms_desktop.views.lessons.round_control import ROUND_KEY, LessonAction, RoundControl
from lms_desktop.views.lessons.round_result import RoundResultView, describe_class_result
from lms_desktop.views.quizzes.items.item_text import spoken_item_text
from lms_desktop.views.quizzes.monitor.dialogs import send
from lms_desktop.views.screen.page import Page
from lms_desktop.views.widgets.common import (
    Card,
    ScrollPage,
    button,
    hbox,
    label,
    pill,
    relabel,
    restyle,
    shortcut,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.screen_reader import announce

PANEL_WIDTH = 340
KEY_TASK = "key"


class PollButtons(QWidget):
    """Next question, Reveal, Ask again and Close. They keep their places, so a double click hits only one.

    Emits `focus_released` before it disables the button that has the focus. Qt would pass the focus to the
    next button, where a second key press would take the lesson a step further.
    """

    focus_released = Signal()

    def __init__(self, session: Session, feed: LessonFeed, act: Callable[[LessonAction], None]) -> None:
        super().__init__()
        self._feed = feed
        self._session = session
        self.round = RoundControl(self, session, feed, act)
        self._round_key = shortcut(self, ROUND_KEY, self.round.advance)

        def run(action: Callable[[PollCounter], Coroutine[Any, Any, WriteResult]]) -> None:
            if (counter := feed.counter) is not None:
                act(lambda: action(counter))

        self._reveal = button(
            _("&Reveal"),
            "live.reveal",
            kind="primary",
            on_click=lambda: run(lambda counter: teaching.reveal(session, counter.poll)),
        )
        self._again = button(
            _("Ask a&gain"),
            "live.again",
            on_click=lambda: run(lambda counter: teaching.ask_again(session, counter)),
        )
        self._next = button(
            _("&Next question"),
            "live.next",
            kind="primary",
            tooltip=_("Page Down reveals, and then goes on"),
            on_click=self.round.go_on,
        )
        self._close = button(_("End round"), "live.close", on_click=self._finish)
        self._close.setMinimumWidth(self._close.sizeHint().width())
        self._act = act
        self.setLayout(hbox(self._next, self._reveal, self._again, self._close))

    def update_state(self, *, is_waiting: bool) -> None:
        """Enable what applies. Nothing does while an earlier action `is_waiting` for a quorum."""
        counter = self._feed.counter
        self._round_key.setEnabled(self.round.poll is not None)  # Otherwise it turns the projected pages.
        if counter is None:
            return
        poll = counter.poll
        place = None if poll.ends_round else poll.content.round
        self._enable(self._reveal, poll.is_open and not is_waiting)
        # A poll without answers is not worth repeating, which also makes a double click harmless.
        self._enable(self._again, bool(counter.responses) and not (is_waiting or poll.ends_round))
        self._enable(self._close, not is_waiting)
        self._enable(self._next, place is not None and not (poll.is_open or is_waiting))
        self._next.setVisible(place is not None)
        for control in (self._reveal, self._again):
            control.setHidden(poll.ends_round)
        if poll.ends_round:
            relabel(self._close, _("Close"))
        elif place is None:
            relabel(self._close, _("Close"), _("Close the question"))
        else:
            relabel(self._close, _("End round"))
            relabel(self._next, _("Show result") if place.number == place.length else _("&Next question"))

    def _finish(self) -> None:
        poll = self._feed.step.poll
        if poll is None:
            return
        if self.round.poll is not None:
            self._act(lambda: teaching.end_round(self._session, poll))
        elif self.round.is_settled or not poll.ends_round:  # or else it is the second of a double click
            self._act(lambda: teaching.close_poll(self._session, poll))

    def _enable(self, control: QWidget, is_enabled: bool) -> None:
        if not is_enabled and self.window().focusWidget() is control:
            self.focus_released.emit()
        control.setEnabled(is_enabled)


class PollPanel(Card):
    """The chart as it fills, with the key. It is not for the projector."""

    def __init__(self, page: Page, feed: LessonFeed) -> None:
        super().__init__(gap=10, padding=14)
        self.setAccessibleName(_("Question to the class"))
        self.setFixedWidth(PANEL_WIDTH)
        self._page = page
        self._context = context = page.context
        self._feed = feed
        self._is_complete = False
        self._announced: tuple[int, str] | None = None
        self._round = label("", "muted", wrap=True)
        self.round_result = RoundResultView(is_projected=False)
        self._count = label("", "section")
        self._state = pill()
        self.chart = PollChart("live.poll", context.session, can_pick=True)
        self.chart.picked.connect(self._pick)
        self._key = label("", "strong", tone="success", wrap=True)
        self._hint = label("", "small", wrap=True)
        self._correct = DropDown("live.correct", _("Correct answer"))
        self._correct.addItem(_("None"), None)
        self._correct.activated.connect(self._set_key)
        self._correct_row = wrap_layout(hbox(label(_("Correct answer"), "muted"), self._correct, stretch=1))
        self._question = wrap_layout(vbox(self.chart, self._key, self._correct_row, self._hint, gap=12))
        self._scroll = ScrollPage(self._question, self.round_result, None, gap=12, padding=0)
        self._scroll.setObjectName("live.results")
        self._scroll.setFocusPolicy(Qt.FocusPolicy.TabFocus)
        self.body.addLayout(hbox(self._count, None, self._state))
        self.body.addWidget(self._round)
        self.body.addWidget(self._scroll, 1)

    def show_poll(self, counter: PollCounter, *, can_teach: bool) -> None:
        """Show the answers so far. Only someone who `can_teach` can change the key."""
        poll = counter.poll
        round_result = counter.round_result
        self._question.setHidden(poll.ends_round)
        self._state.setHidden(poll.ends_round)
        self.round_result.setVisible(poll.ends_round)
        self._round.setVisible(round_result is not None and not poll.ends_round)
        if poll.ends_round and round_result is not None:
            self._count.setText(poll.heading)
            self.round_result.show_result(round_result)
            self._scroll.setAccessibleName(self.round_result.description)
            self._announce_state(counter, f"{poll.heading}.")
        else:
            progress = counter.countdown.describe() or describe_class_result(round_result)
            self._round.setText("  ·  ".join(filter(None, (poll.heading, progress))))
            self._show_question(counter, can_teach=can_teach)

    def _announce_state(self, counter: PollCounter, state: str) -> bool:
        """Speak the results if the poll or its state is new, and return whether it was."""
        is_new = self._announced != (counter.poll.id, state)
        self._announced = counter.poll.id, state
        if is_new:
            announce(self, f"{state} {self._scroll.accessibleName()}")
        return is_new

    def _show_question(self, counter: PollCounter, *, can_teach: bool) -> None:
        poll = counter.poll
        result = counter.result
        answered = result.totals.answered
        self._count.setText(describe_count(answered, counter.class_size))
        state = _("Revealed") if poll.is_revealed else _("Taking answers")
        self._state.setText(state)
        restyle(self._state, tone="success" if poll.is_revealed else "accent")
        totals = answered, result.before.totals.answered if result.before else 0
        bars = result.bars()
        self.chart.show_poll(poll, bars, totals, self._context.projected_answers.get(poll.id, frozenset()))
        key = None if poll.options else counter.key
        self._key.setText(_("Correct answer: {answer}").format(answer=poll.describe_key(key)) if key else "")
        self._key.setVisible(key is not None)
        self._correct_row.setVisible(
            can_teach and poll.is_open and bool(poll.options) and not poll.takes_several
        )
        self._show_correct(counter)
        hint = _("The class sees the chart and the correct answer only after Reveal.") if poll.is_open else ""
        if not counter.is_reachable:
            hint = _("No storage computer answered, so there may be more.")
        self._hint.setText(hint)
        counts = (f"{bar.letter or bar.typed or bar.text}: {bar.count}" for bar in bars)
        self._scroll.setAccessibleName(", ".join((self._count.text(), *counts)))
        is_complete = answered >= counter.class_size
        spoken = f"{state}."
        if poll.is_open and poll.content.round is not None:  # The teacher has not just chosen this question.
            spoken = f"{poll.heading}: {spoken_item_text(poll.text)}"
        elif poll.is_revealed and counter.key is not None:
            answer = _("Correct answer: {answer}").format(answer=poll.describe_key(counter.key))
            spoken = f"{state}. {answer}."
        if not self._announce_state(counter, spoken) and is_complete and not self._is_complete:
            announce(self, self._count.text())
        self._is_complete = is_complete

    def focus_results(self) -> None:
        """Move the focus to the chart, where no key changes the lesson."""
        self._scroll.setFocus()

    def _show_correct(self, counter: PollCounter) -> None:
        options = range(len(counter.poll.options))
        if self._correct.view().isVisible() or self._page.tasks.is_running(KEY_TASK):
            return
        if self._correct.count() != len(options) + 1:
            self._correct.replace_items((option_letter(each), each) for each in options)
        correct = counter.key.correct_options(0) if counter.key and options else ()
        with QSignalBlocker(self._correct):
            self._correct.setCurrentIndex(correct[0] + 1 if correct else 0)

    def _set_key(self) -> None:
        async def save(counter: PollCounter, correct: int | None) -> None:
            await send(self._page, teaching.set_key(self._context.session, counter, correct))
            await self._feed.load()

        if self._feed.counter is not None:
            self._page.tasks.start(save(self._feed.counter, self._correct.currentData()), key=KEY_TASK)

    def _pick(self, text: str, is_picked: bool) -> None:
        if (counter := self._feed.counter) is not None:
            picks = self._context.projected_answers
            earlier = picks.get(counter.poll.id, frozenset())
            picks[counter.poll.id] = earlier | {text} if is_picked else earlier - {text}
            self._feed.changed.emit()

"""One question to the tutor and what became of it: the check, the quoted passages, the answer."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from PySide6.QtCore import QTimer
from PySide6.QtWidgets import QFrame, QPushButton

from lms_desktop.client.courses.sources import Source
from lms_desktop.client.questions.exchanges import Exchange, Verdict
from lms_desktop.client.questions.records import Opens
from lms_desktop.translation import N_, _, ngettext
from lms_desktop.views.questions.safety import SafetyCard
from lms_desktop.views.reading.generated import GeneratedText
from lms_desktop.views.screen.page import Place
from lms_desktop.views.screen.talk import BUSY, AskState, check_text, progress_text
from lms_desktop.views.widgets.dialogs import text_edit
from lms_desktop.views.widgets.formats import now_ms, when
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.widgets import (
    Banner,
    Card,
    Elided,
    RowButton,
    boxed,
    button,
    clear,
    column,
    label,
    pill,
    plain_tip,
    relabel,
    row,
)

_SCREENS = {
    Opens.ASSIGNMENT: ("assignment", N_("Open the assignment")),
    Opens.GRADE: ("assignment", N_("Open the grade")),
    Opens.FEEDBACK: ("assignment", N_("Open the feedback")),
    Opens.GRADING: ("grading", N_("Open the assignment")),
    Opens.COURSE: ("course", N_("Open the course")),
    Opens.WORK: ("mywork", N_("Open my work")),
    Opens.GRADES: ("grades", N_("Open my grades")),
}
SHOWN_HEIGHT = 110  # pixels of what was shown with a question: the rest scrolls
FRAME_MS = 60  # at most so often a streaming answer is laid out
CHECK_TONES = {
    Verdict.ANSWERED: ("check-circle", "success"),
    Verdict.BORDERLINE: ("info", "warning"),
    Verdict.DECLINED: ("alert", "warning"),
}


class RecordsCard(Card):
    """Part of an exchange; hidden where the tutor answered. Whoever else reads it sees what it was about."""

    def __init__(self, name: str, zone: str, go: Callable[[Place], Any] | None) -> None:
        super().__init__(gap=10)
        self._zone = zone
        self._go = go
        self._place: Place | None = None
        self._at = label("", "small")
        self._text = label("", wrap=True, selectable=True)
        self._open = button("", f"{name}.open", symbol="open", on_click=self._on_open)
        heading = label(_("From the school's records"), "strong")
        self.body.addLayout(row(IconLabel("school", "accent", 18), heading, None, self._at))
        self.body.addWidget(self._text)
        self.body.addLayout(row(self._open, None))
        self.hide()

    def show_exchange(self, exchange: Exchange | None) -> None:
        """Show what the records answer to it, if they do."""
        self.setVisible(exchange is not None and exchange.by_records)
        if exchange is None or not exchange.by_records:
            return
        found = exchange.records
        self._text.setText(exchange.reason if found is None else "\n".join(found.lines))
        known_at = found.at if found is not None else 0
        self._at.setText(_("As of {when}").format(when=when(known_at, self._zone, now_ms())))
        self._at.setVisible(known_at > 0)
        self._open.setVisible(self._go is not None and found is not None and found.opens is not None)
        if found is not None and found.opens is not None:
            screen, words = _SCREENS[found.opens]
            self._place = Place(screen, found.number, found.title)
            relabel(self._open, _(words))

    def _on_open(self) -> None:
        if self._go is not None and self._place is not None:
            self._go(self._place)


@dataclass(frozen=True, slots=True)
class Acts:
    """What can be done from an exchange; None where the reader may not (staff read, they do not ask)."""

    open_source: Callable[[Source], Any]
    cancel: Callable[[], Any] | None = None
    again: Callable[[AskState], Any] | None = None
    confirm: Callable[[AskState], Any] | None = None
    instructor: Callable[[AskState], Any] | None = None
    go: Callable[[Place], Any] | None = None
    tell: Callable[[str], Any] | None = None


def source_card(object_name: str, source: Source, number: int, on_click: Callable[[], Any]) -> RowButton:
    """Return a quoted passage with its place; pressing it opens the page."""
    quote = label(source.quote, wrap=True)
    quote.setVisible(bool(source.quote))
    lead = [pill(str(number), "accent")] if number else []
    place = row(*lead, Elided(source.place, "strong"), gap=8, stretch=len(lead))
    content = row(
        column(place, quote, gap=4),
        IconLabel("chevron-right", "muted", 16),
        gap=10,
        margins=(12, 10, 10, 10),
        stretch=0,
    )
    card = RowButton(
        object_name,
        _("Open {place}: {quote}").format(place=source.place, quote=source.quote),
        content,
        kind="tile",
    )
    card.setToolTip(plain_tip(_("Open {place} with this passage marked").format(place=source.place)))
    card.clicked.connect(lambda: on_click())
    return card


class ExchangeCard(QFrame):
    """Shows one `AskState` after another; what has not changed is left as it is, so that focus stays."""

    def __init__(self, name: str, acts: Acts, zone: str, *, by: bool = False) -> None:
        super().__init__()
        self.setObjectName(name)
        self.state: AskState | None = None
        self._acts = acts
        self._zone = zone
        self._by = by
        self._shown: dict[str, Any] = {}
        self._pending: AskState | None = None
        self._frame = QTimer(self, singleShot=True, interval=FRAME_MS)
        self._frame.timeout.connect(self._on_frame)
        self._who = label("", "small")
        self.question = label("", wrap=True, selectable=True)
        self.shown = text_edit(f"{name}.shown", _("Shown with the question"), "", SHOWN_HEIGHT)
        self.shown.setMaximumHeight(SHOWN_HEIGHT)
        self.shown.setReadOnly(True)
        asked = QFrame()
        asked.setProperty("role", "asked")
        asked.setLayout(column(self._who, self.question, self.shown, gap=2, margins=(14, 10, 14, 10)))
        self._help = SafetyCard(
            f"{name}.help", (lambda: acts.tell(self.question.text())) if acts.tell else None
        )
        self._check_icon = IconLabel("check-circle", "success", 18)
        self._check = label("", "small", wrap=True)
        self._check_row = boxed(row(self._check_icon, self._check, gap=8, stretch=1))
        self._records = RecordsCard(f"{name}.records", zone, acts.go)
        self._note = Banner("", "warning")
        self._verdict = column(gap=8)
        self._sources = column(gap=8)
        self._pages = boxed(self._sources)
        self._pages.hide()
        self._engine = label("", "small", wrap=True)
        self.answer = GeneratedText(f"{name}.answer")
        self._doubt = label("", "small", tone="warning", wrap=True)
        self._generated = Card(
            row(label(_("Generated answer"), "strong"), pill(_("Language model"), "warning"), None),
            self._engine,
            self.answer,
            self._doubt,
            gap=6,
        )
        self._progress = label("", "muted")
        self._progress.setObjectName(f"{name}.progress")
        self.stop = button(_("Stop"), f"{name}.cancel", symbol="stop", on_click=self._on_cancel)
        self._waiting = boxed(row(IconLabel("clock", "muted", 16), self._progress, self.stop, None))
        self._end = column(gap=8)
        self.setLayout(
            column(
                self._help,
                asked,
                self._check_row,
                self._waiting,
                self._records,
                self._note,
                self._verdict,
                self._pages,
                self._generated,
                self._end,
                gap=10,
            )
        )

    def show_soon(self, state: AskState) -> None:
        """Show a state of an answer under way: at most every `FRAME_MS`, the end at once."""
        self._pending = state
        if not state.running:
            self._frame.stop()
            self._on_frame()
        elif not self._frame.isActive():
            self._frame.start()

    def _on_frame(self) -> None:
        if self._pending is not None:
            state, self._pending = self._pending, None
            self.show_state(state)

    def show_state(self, state: AskState) -> None:
        """Show a state."""
        self.state = state
        who = state.name if self._by else _("You")
        asked = when(state.asked_ms, self._zone, now_ms()) if state.asked_ms else ""
        self._who.setText("  ·  ".join(part for part in (who, asked) if part))
        self.question.setText(state.question)
        if self._differs("shown", state.shown):
            self.shown.setPlainText(state.shown)
            self.shown.setVisible(bool(state.shown))
        self._help.set_text(state.help_text)
        self._show_check(state)
        self._records.show_exchange(state.exchange)
        self._note.say(state.note if state.running or state.text else "", "warning")
        if self._differs(
            "verdict",
            (
                state.verdict,
                state.reason,
                state.nearest,
                state.confirmed,
                state.running,
                bool(state.sources),
                state.hides_refusal,
            ),
        ):
            clear(self._verdict)
            self._show_verdict(state)
        if self._differs("sources", state.sources):
            clear(self._sources)
            self._show_sources(state.sources)
        self._generated.setVisible(bool(state.generated))
        if state.generated:
            self.answer.show_text(state.generated, state.unsupported)
            self._show_doubt(state)
        self._waiting.setVisible(state.running)
        self._progress.setText(progress_text(state))
        self.stop.setVisible(self._acts.cancel is not None)
        if self._differs(
            "end", (state.failure, state.failure_words, state.problem, state.waits, state.not_kept)
        ):
            clear(self._end)
            self._show_end(state)

    def _differs(self, part: str, value: Any) -> bool:
        if self._shown.get(part, self) == value:
            return False
        self._shown[part] = value
        return True

    def _show_check(self, state: AskState) -> None:
        found = check_text(state)
        self._check_row.setVisible(bool(found))
        if found and state.verdict is not None:
            self._check_icon.show_icon(*CHECK_TONES[state.verdict])
            self._check.setText(found)

    def _show_sources(self, sources: tuple[Source, ...]) -> None:
        self._pages.setVisible(bool(sources))
        if sources:
            self._sources.addWidget(label(_("From the course's pages"), "strong"))
        for number, source in enumerate(sources, 1):
            card = source_card(
                f"{self.objectName()}.source.{number}",
                source,
                number,
                lambda source=source: self._acts.open_source(source),
            )
            self._sources.addWidget(card)

    def _show_verdict(self, state: AskState) -> None:
        if state.verdict is Verdict.ANSWERED and state.sources and state.reason:
            self._verdict.addWidget(label(state.reason, wrap=True))  # what to do with the pages below
        if state.hides_refusal or state.verdict not in (Verdict.BORDERLINE, Verdict.DECLINED):
            return
        declined = state.verdict is Verdict.DECLINED
        fallback = (
            _("The tutor answers from this course's pages only, and found nothing near enough.")
            if declined
            else _("It may not be a question on this course.")
        )
        self._verdict.addWidget(label(state.reason or fallback, wrap=True))
        if state.nearest is not None:
            heading = (
                _("The nearest page")
                if declined
                else _("Is this about “{place}”?").format(place=state.nearest.place)
            )
            self._verdict.addWidget(label(heading, "strong", wrap=True))
            nearest = state.nearest
            self._verdict.addWidget(
                source_card(
                    f"{self.objectName()}.nearest", nearest, 0, lambda: self._acts.open_source(nearest)
                )
            )
        buttons: list[QPushButton] = []
        if not declined and self._acts.confirm is not None:
            confirm = self._acts.confirm
            buttons.append(
                button(
                    _("Yes, answer it"),
                    f"{self.objectName()}.yes",
                    kind="primary",
                    on_click=lambda: confirm(state),
                )
            )
        if self._acts.instructor is not None:
            text = _("Ask the instructor") if declined else _("No, ask the instructor")
            buttons.append(self._to_instructor(state, text, "primary" if declined else ""))
        if buttons:
            self._verdict.addLayout(row(*buttons, None))

    def _to_instructor(self, state: AskState, text: str, kind: str) -> QPushButton:
        return button(
            text,
            f"{self.objectName()}.instructor",
            kind=kind,
            symbol="send",
            on_click=lambda: self._acts.instructor(state),
        )

    def _show_doubt(self, state: AskState) -> None:
        self._engine.setText(
            _("Written by a language model on {machine}. It may be wrong: check it with the pages.").format(
                machine=state.answered_by
            )
            if state.answered_by
            else _("Written by a language model. It may be wrong: check it with the pages.")
        )
        count = len(state.unsupported)
        self._doubt.setText(
            ngettext(
                "{n} sentence is not found in the course's pages: marked above.",
                "{n} sentences are not found in the course's pages: marked above.",
                count,
            ).format(n=count)
        )
        self._doubt.setVisible(count > 0)
        marked = " ".join(state.generated[start:end] for start, end in state.unsupported)
        self.answer.setAccessibleDescription(
            _("Not found in the course's pages: {marked}").format(marked=marked) if marked else ""
        )

    def _show_end(self, state: AskState) -> None:
        if state.problem:
            self._end.addWidget(Banner(state.problem, "danger"))
        elif state.failure == "cancelled":
            self._end.addWidget(Banner(_("Stopped. What was answered so far stays here."), "accent"))
        elif state.failure:
            tone = "warning" if state.failure == BUSY else "danger"
            self._end.addWidget(Banner(state.failure_words or _("The answer was not finished."), tone))
        if state.not_kept:
            self._end.addWidget(
                Banner(
                    _("This answer could not be kept: {not_kept}").format(not_kept=state.not_kept), "warning"
                )
            )
        if state.waits:
            self._end.addWidget(
                label(_("Kept on this computer; it goes to your course by itself."), "small", wrap=True)
            )
        buttons: list[QPushButton] = []
        if state.failure and state.retryable and self._acts.again is not None:
            again = self._acts.again
            name = f"{self.objectName()}.again"
            buttons.append(button(_("Try again"), name, kind="primary", on_click=lambda: again(state)))
        if state.failure and state.failure != "cancelled" and self._acts.instructor is not None:
            buttons.append(self._to_instructor(state, _("Ask the instructor"), ""))
        if buttons:
            self._end.addLayout(row(*buttons, None))

    def _on_cancel(self) -> None:
        if self._acts.cancel is not None:
            self._progress.setText(_("Stopping ..."))
            self._acts.cancel()

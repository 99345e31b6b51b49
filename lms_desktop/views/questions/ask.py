"""Asking the tutor about a course or one of its assignments, and earlier conversations with it.

The question, the check, the quoted pages, the answer; the instructor is one click away.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from PySide6.QtCore import Qt, QTimer
from PySide6.QtGui import QAccessible, QAccessibleAnnouncementEvent
from PySide6.QtWidgets import QMenu, QWidget

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses.sources import Source
from lms_desktop.client.files.documents import safe_file_name
from lms_desktop.client.questions import conversations as conversations_api
from lms_desktop.client.questions import questions as questions_api
from lms_desktop.client.questions import safety
from lms_desktop.client.questions import tutor as api
from lms_desktop.client.questions import tutor_settings as settings_api
from lms_desktop.client.questions.conversations import Conversation
from lms_desktop.client.questions.exchanges import Verdict
from lms_desktop.client.questions.questions import PublishedAnswer, similar
from lms_desktop.client.session import Role
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.tutor import TutorMode, TutorStateRow
from lms_desktop.translation import N_, _, ngettext, whole
from lms_desktop.views.questions.ask_instructor import AskInstructorDialog
from lms_desktop.views.questions.exchange import Acts, ExchangeCard
from lms_desktop.views.questions.own_work import OwnWork
from lms_desktop.views.questions.safety import SafetyCard, TellInstructorDialog
from lms_desktop.views.reading.cited import Beside, CitedPanel
from lms_desktop.views.reading.file_actions import FileActions
from lms_desktop.views.screen.kept import KeptText
from lms_desktop.views.screen.page import SETTLE_MS, Context, Page, Place
from lms_desktop.views.screen.talk import LOOK_MS, READY_LOOK_MS, AskState, Talk, where_text
from lms_desktop.views.widgets.dialogs import Dialog, save_as
from lms_desktop.views.widgets.fields import Composer
from lms_desktop.views.widgets.formats import ago, now_ms
from lms_desktop.views.widgets.icons import IconLabel
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.tasks import Afresh
from lms_desktop.views.widgets.widgets import (
    Banner,
    Elided,
    EmptyState,
    Scroll,
    boxed,
    button,
    clear,
    column,
    icon_button,
    label,
    list_row,
    named,
    restyle,
    row,
    shortcut,
)

READ_WIDTH = 940


class AskPage(Page):
    """A conversation with the tutor; `place.key` is the course, `place.item` the assignment or None."""

    shows = Changes.TUTOR | Changes.QUESTIONS | Changes.MATERIALS | Changes.ASSIGNMENTS
    keys = (
        ("Enter", N_("Ask")),
        ("Shift+Enter", N_("New line")),
        ("Ctrl+N", N_("New conversation")),
        ("Ctrl+H", N_("Earlier conversations")),
        ("Ctrl+I", N_("Ask the instructor")),
        ("Esc", N_("Close the cited page")),
    )

    def __init__(self, context: Context, place: Place) -> None:
        super().__init__(context)
        self._course = place.key
        self._assignment: int | None = place.item
        self._about_course = place.item is None
        self._course_title = ""
        self._checked = ""
        self._state: api.TutorState | None = None
        self._force: TutorStateRow | None = None
        self._cards: dict[int, ExchangeCard] = {}
        self._answers: tuple[PublishedAnswer, ...] = ()
        self._earlier: tuple[Conversation, ...] = ()
        self._student = context.session.person.role == Role.STUDENT
        self._about = Elided("", "muted")
        self._where = label("", "small")
        self._where_icon = IconLabel("tutor", "muted", 16)
        self._notice = Banner("", "warning")
        self._make_head()
        self._make_middle()
        self._make_foot()
        talk = QWidget()
        talk.setMaximumWidth(READ_WIDTH)
        talk.setLayout(
            column(
                self._head,
                self._notice,
                self._scroll,
                self._foot,
                gap=10,
                margins=(24, 16, 12, 16),
                stretch=2,
            )
        )
        left = QWidget()
        left.setMinimumWidth(370)
        left.setLayout(row(talk, gap=0))
        left.layout().setAlignment(talk, Qt.AlignmentFlag(0))
        self.cited = CitedPanel("ask", context.session, self.tasks, margins=(0, 12, 16, 12))
        self._split = Beside("ask.split", left, cited=self.cited)
        self._split.setStretchFactor(0, 1)
        self.set_content(self._split)
        self._look = QTimer(self, interval=LOOK_MS)
        self._look.timeout.connect(lambda: self.tasks.start(self._load_state(), key="state"))
        self._look.start()
        self._recorded = Afresh(self, self.tasks, "records", self._look_again, SETTLE_MS)
        self._kept = KeptText(self.composer, context)
        key = (self._course, self._assignment)
        self._talk = context.talks.get(key) or Talk(context.session, *key)
        self._use(self._talk)

    # Building

    def _make_head(self) -> None:
        self._new = icon_button("plus", "ask.new", _("New conversation (Ctrl+N)"), self.new_conversation)
        self._list = icon_button(
            "history", "ask.earlier", _("Earlier conversations (Ctrl+H)"), self.show_earlier
        )
        self._more = icon_button("more", "ask.more", _("Save or print this conversation"))
        menu = named(QMenu(self._more), "ask.more.menu", _("Save or print this conversation"))
        menu.addAction(_("Print ...")).triggered.connect(self._print)
        menu.addAction(_("Save as PDF ...")).triggered.connect(lambda: self._save_as(".pdf"))
        menu.addAction(_("Save as text ...")).triggered.connect(lambda: self._save_as(".txt"))
        self._more.setMenu(menu)
        where = row(self._where_icon, self._where, None, gap=6)
        self._head = boxed(
            row(
                column(label(_("Ask the tutor"), "title"), self._about, where, gap=2),
                column(row(self._new, self._list, self._more, gap=2), None),
                stretch=0,
            )
        )

    def _make_middle(self) -> None:
        self._exchanges = column(gap=24)
        self._empty = EmptyState(
            "tutor",
            _("Ask about this course") if self._about_course else _("Ask about this assignment"),
            _(
                "The tutor answers from the course's own pages and shows where it found it. It says so when "
                "it does not know; then ask your instructor."
            )
            if self._student
            else _(
                "The tutor answers from the course's own pages and shows where it found it. It says so when "
                "it does not know; then students can ask you."
            ),
        )
        tell = (lambda: self._tell_instructor(self.composer.typed)) if self._student else None
        self._help = SafetyCard("ask.help", tell)
        self._scroll = Scroll(
            self._empty, self._exchanges, self._help, None, gap=16, padding=4, width=READ_WIDTH
        )

    def _make_foot(self) -> None:
        self._similar = column(gap=0)
        self._similar_box = boxed(
            column(label(_("Answered for the class already"), "small"), self._similar, gap=2)
        )
        self._similar_box.hide()
        self.composer = Composer(
            "ask.question",
            _("Your question about this course")
            if self._about_course
            else _("Your question about this assignment"),
            api.QUESTION_LENGTH,
        )
        self.readers = label(
            _(
                "The teachers of this course can read what you ask the tutor, and its answers. "
                "Other students cannot."
            )
            if self._student
            else _("All who teach this course can read what you ask the tutor, and its answers."),
            "small",
            wrap=True,
        )
        self._danger = button(_("Get help now"), "ask.danger", kind="link", on_click=self._toggle_help)
        self._danger.setVisible(self._student)
        self.composer.setAccessibleDescription(self.readers.text())
        self.composer.sent.connect(self.ask)
        self.composer.edited.connect(self._on_edit)
        self._count = label("", "small")
        self._ask = button(_("&Ask"), "ask.send", kind="primary", symbol="send", on_click=self.ask)
        self._instructor = button(
            _("Ask the &instructor"), "ask.instructor", on_click=lambda: self.ask_instructor(None)
        )
        self._instructor.setVisible(self._student)
        self.own_work = OwnWork(self)
        self.own_work.edited.connect(self._enable)
        self.composer.installEventFilter(self.own_work)
        show = button(_("Show my &work"), "ask.show", symbol="file", on_click=self.own_work.bring)
        self._foot = boxed(
            column(
                self._similar_box,
                row(self.readers, self._danger, stretch=0),
                self.composer,
                self.own_work,
                row(self._count, None, show, self._instructor, self._ask),
                gap=6,
            )
        )
        for keys, act in {
            "Ctrl+N": self.new_conversation,
            "Ctrl+H": self.show_earlier,
            "Ctrl+I": lambda: self.ask_instructor(None),
        }.items():
            shortcut(self, keys, act)

    # Loading

    async def load(self) -> None:
        """Ask and show."""
        page = await courses_api.course_row(self.session, self._course)
        about = page.content.title
        if self._assignment is not None:
            row = await courses_api.assignment_row(self.session, self._assignment)
            about = f"{about}  ·  {row.content.title}"
        self._course_title = page.content.title
        self._about.set_full(about)
        self._earlier = await conversations_api.conversations(
            self.session, course=self._course, assignment=self._assignment
        )
        self._answers = await questions_api.class_answers(self.session, course=self._course)
        force = await settings_api.in_force(self.session, course=self._course, assignment=self._assignment)
        self.show_force(force)
        await self._talk.look_again()
        await self._load_state()
        if not self.loaded:
            # One that is being asked is kept too, but not shown to be asked twice.
            name = f"ask/{self._course}/{self._assignment or 0}"
            self._kept.open(name, show=not self._talk.running)
            self.own_work.draft.open(f"{name}/attachment")
            self.composer.setFocus()

    def on_changes(self, flags: Changes) -> None:
        """As every screen; what the school's records answered is looked up again."""
        super().on_changes(flags)
        if flags & (Changes.SUBMISSIONS | Changes.GRADES):
            self._recorded.soon()

    def _look_again(self) -> None:
        self.tasks.start(self._talk.look_again(), key="records")

    async def _load_state(self) -> None:
        self.show_tutor(await api.state(self.session, course=self._course))

    def show_tutor(self, state: api.TutorState) -> None:
        """Show where the tutor runs and whether it can be asked."""
        self._state = state
        text, tone = where_text(state)
        if state.queued and state.state == "ready":
            waiting = ngettext("{where}; {n} question waits", "{where}; {n} questions wait", state.queued)
            text = waiting.format(where=text, n=state.queued)
        self._where.setText(text)
        restyle(self._where, tone="" if tone == "success" else tone)
        self._where_icon.show_icon("tutor", tone)
        self._look.setInterval(READY_LOOK_MS if state.state == "ready" else LOOK_MS)
        self._enable()

    def show_force(self, force: TutorStateRow) -> None:
        """Show what the instructor has set."""
        self._force = force
        off = force.mode is TutorMode.OFF
        self._notice.say(settings_api.sentence(force, self.context.zone), "warning" if off else "accent")
        self._enable()

    def _toggle_help(self) -> None:
        self._show_help(self._help.visibleRegion().isEmpty())

    def _show_help(self, visible: bool = True) -> None:
        """Show or hide the safety message that belongs to no exchange."""
        self._help.set_text(safety.help_text(self.session) if visible else "")
        self._empty.setVisible(not visible and not self._talk.states)
        self._scroll.hold(self._help if visible else None)

    def _tell_instructor(self, message: str) -> None:
        TellInstructorDialog(self, self.context, self._course, self._assignment, message).open()

    def _enable(self) -> None:
        off = self._force is not None and self._force.mode is TutorMode.OFF
        there = self._state is None or self._state.can_ask
        ready = self.composer.ready and self.own_work.fits
        self._ask.setEnabled(ready and not self._talk.running and not off and there)
        if self.composer.typed and not self._ask.isEnabled() and self.composer.typed != self._checked:
            self._checked = self.composer.typed  # it cannot be sent, so it is checked as it is typed
            self.tasks.start(safety.check_phrases(self._checked, self._show_help), key="phrases")
        length = self.composer.most - self.composer.left
        self._count.setText(
            _("{length} of {most}").format(length=whole(length), most=whole(self.composer.most))
        )
        restyle(self._count, tone="danger" if self.composer.left < 0 else "")
        self._more.setEnabled(any(state.exchange for state in self._talk.states))
        self._new.setEnabled(bool(self._talk.states))

    # The conversation

    def _use(self, talk: Talk) -> None:
        self.context.talks[self._course, self._assignment] = talk
        if talk is not self._talk:
            self._talk.changed.disconnect(self._on_change)
        self._talk = talk
        self._show_help(False)
        talk.changed.connect(self._on_change)
        self._cards.clear()
        clear(self._exchanges)
        for number in range(len(talk.states)):
            self._on_change(number)
        self._enable()

    def _on_change(self, number: int) -> None:
        state = self._talk.states[number]
        card = self._cards.get(number)
        if card is None:
            card = self._add(number)
            card.show_state(state)
        else:
            self._announce(card.state, state)
            if state.help_text and not card.state.help_text:
                self._scroll.hold(card)
            if not state.running and card.stop.hasFocus():
                self.composer.setFocus()  # it hides now
            card.show_soon(state)
        if not state.running and number == len(self._talk.states) - 1:
            self._ended(state)

    def _add(self, number: int) -> ExchangeCard:
        acts = Acts(
            self.open_source,
            cancel=self._cancel,
            again=self._again,
            confirm=self._confirm,
            instructor=self.ask_instructor if self._student else None,
            go=self.context.go,
            tell=self._tell_instructor if self._student else None,
        )
        card = ExchangeCard(f"ask.exchange.{number + 1}", acts, self.context.zone)
        self._cards[number] = card
        self._exchanges.addWidget(card)
        self._show_help(False)
        self._scroll.hold(card)
        return card

    def _announce(self, before: AskState | None, now: AskState) -> None:
        said = ""
        if now.hides_refusal:
            return
        if now.sources and (before is None or not before.sources):
            said = _("{count} passages found in the course's pages").format(count=len(now.sources))
        elif before is not None and before.running and not now.running:
            declined = now.verdict in (Verdict.DECLINED, Verdict.BORDERLINE)
            said = now.failure_words or (now.reason if declined else _("The answer is complete"))
        if said:
            QAccessible.updateAccessibility(QAccessibleAnnouncementEvent(self, said))

    def _ended(self, state: AskState) -> None:
        self._enable()
        self.tasks.start(self._load_state(), key="state")  # it waits no longer
        if state.exchange is not None:
            self._kept.forget()

    def ask(self) -> None:
        """Ask what is typed. A message that cannot be asked still gets the safety check."""
        if self._ask.isEnabled() and self.composer.ready:
            text = self.composer.typed
            self._kept.hand_over()
            self._start(text, self.own_work.typed)
            self.own_work.put_away()
        else:
            check = safety.check(
                self.session, self.composer.typed, self._show_help, shown=self.own_work.typed
            )
            self.tasks.start(check, key="safety")

    def _start(self, text: str, shown: str, *, confirmed: bool = False) -> None:
        if not self._talk.running:
            talk = self._talk
            last = len(talk.states) - 1
            if last >= 0 and talk.states[last].failure and talk.states[last].exchange is None:
                self._scroll.hold(None)
                card = self._cards.pop(last)  # an ask that was not taken makes room for the next
                self._exchanges.removeWidget(card)
                card.deleteLater()
            # Not the screen's own task: the answer goes on when the person looks at another screen.
            self.context.later(talk.ask(text, shown=shown, confirmed=confirmed))
            self._enable()

    def _again(self, state: AskState) -> None:
        self._start(state.question, state.shown, confirmed=state.confirmed)
        self.composer.setFocus()

    def _confirm(self, state: AskState) -> None:
        self._start(state.question, state.shown, confirmed=True)
        self.composer.setFocus()

    def _cancel(self) -> None:
        self.tasks.start(self._talk.cancel())

    def new_conversation(self) -> None:
        """Begin anew; the last one stays among the earlier ones."""
        if self._talk.states:
            if self._talk.running:
                self.context.later(self._talk.cancel())
            self._use(Talk(self.session, self._course, self._assignment))
            self.refresh()
        self.composer.setFocus()

    def show_earlier(self) -> None:
        """Choose an earlier conversation."""
        ConversationsDialog(self, self.context, self._earlier, self._open_earlier).open()

    def _open_earlier(self, card: Conversation) -> None:
        if card.begun.conversation != self._talk.conversation:
            self.tasks.start(self._go_on_with(card), key="earlier")

    async def _go_on_with(self, card: Conversation) -> None:
        found = await conversations_api.open_conversation(self.session, conversation=card.begun.conversation)
        if self._talk.running:
            self.context.later(self._talk.cancel())
        self._use(Talk.of(self.session, found))
        self.tasks.start(self._talk.recheck_safety(), key="recheck")
        self.composer.setFocus()

    # What is beside it

    def open_source(self, source: Source) -> None:
        """Open a cited page beside what cites it."""
        self._split.open_source(source)

    def ask_instructor(self, state: AskState | None) -> None:
        """Hand a question over: the one of an exchange, or what is typed."""
        if not self._student:
            return
        question = state.question if state is not None else self.composer.typed
        if not question and self._talk.states:
            question = self._talk.states[-1].question
        near = (state.nearest,) if state is not None and state.nearest is not None else ()
        dialog = AskInstructorDialog(
            self,
            self.context,
            course=self._course,
            assignment=self._assignment,
            question=question,
            conversation=self._talk.as_conversation(),
            pages=near,
        )
        if state is None:  # else something else may be typed there
            dialog.accepted.connect(self._handed_over)
        dialog.open()

    def _handed_over(self) -> None:
        self.composer.clear()
        self._kept.forget()

    def _on_edit(self) -> None:
        self._enable()
        found = similar(self.composer.typed, self._answers)
        clear(self._similar)
        for answer in found:
            self._similar.addWidget(
                list_row(
                    f"ask.similar.{answer.answer}",
                    answer.title,
                    " ".join(answer.text.split()),
                    lead=IconLabel("check-circle", "success", 18),
                    spoken=_("Answered for the class: {title}").format(title=answer.title),
                    on_click=lambda answer=answer: self.context.go(
                        Place("questions", 0, _("Questions"), answer.answer)
                    ),
                )
            )
        self._similar_box.setVisible(bool(found))

    def _save_as(self, suffix: str) -> None:
        talk = self._talk.as_conversation()
        if talk is not None:
            name = safe_file_name(
                _("Tutor - {course_title}{suffix}").format(course_title=self._course_title, suffix=suffix),
                fallback=f"conversation{suffix}",
            )
            save_as(self, _("Save this conversation"), name, lambda path: self.tasks.start(self._save(path)))

    def _print(self) -> None:
        talk = self._talk.as_conversation()
        if talk is not None:
            conversation = self._talk.conversation
            FileActions(self, self.context, self.tasks).print(
                _("Tutor - {course_title}").format(course_title=self._course_title),
                lambda: conversations_api.conversation_pdf(self.session, conversation=conversation),
            )

    async def _save(self, path: Path) -> None:
        written = await conversations_api.save_conversation(
            self.session, conversation=self._talk.conversation, destination=path
        )
        self.messages.success(_("Saved: {name}").format(name=written.name), hint=str(written.parent))

    def close_page(self) -> None:
        """End the screen's work."""
        self._look.stop()
        self._talk.changed.disconnect(self._on_change)
        super().close_page()
        self.cited.forget()


class ConversationsDialog(Dialog):
    """A list, the newest first; the one that is opened goes to `then`."""

    def __init__(
        self,
        parent: QWidget,
        context: Context,
        cards: tuple[Conversation, ...],
        then: Callable[[Conversation], None],
    ) -> None:
        super().__init__(
            parent, "conversations", _("Earlier conversations"), _("&Open"), context.messages, width=720
        )
        self._then = then
        zone = context.zone
        self.table: Table[Conversation] = Table(
            "conversations.list",
            _("Earlier conversations"),
            [
                Column(_("Began with"), lambda card: " ".join(card.first.split()), strong=True),
                Column(_("About"), lambda card: card.assignment_title or _("The course"), 170, muted=True),
                Column(
                    _("Asked"),
                    lambda card: str(len(card.exchanges)),
                    60,
                    right=True,
                    key=lambda card: len(card.exchanges),
                ),
                Column(_("Last"), lambda card: ago(card.last_ms, zone, now_ms()), 130, muted=True),
            ],
            identity=lambda card: card.begun.conversation,
        )
        self.table.show_rows(cards)
        self.table.fit(9)
        self.table.picked.connect(lambda card: self.main.setEnabled(card is not None))
        self.table.chosen.connect(lambda _: self.accept_work())
        empty = EmptyState(
            "tutor",
            _("None yet"),
            _("What you ask the tutor is kept here, for you and those who teach the course."),
        )
        self.table.setVisible(bool(cards))
        empty.setVisible(not cards)
        self.main.setEnabled(False)
        self.add(self.table, empty)
        if cards:
            self.table.select(cards[0].begun.conversation)
        self.accepted.connect(self._chosen)

    def _chosen(self) -> None:
        card = self.table.current()
        if card is not None:
            self._then(card)

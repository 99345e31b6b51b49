"""The page for chatting with the tutor about a course or assignment, and its conversation history."""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import ClassVar

from PySide6.QtCore import QSize, Qt, QTimer
from PySide6.QtWidgets import QWidget
from shiboken6 import isValid

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses.sources import Source
from lms_desktop.client.errors import ClientError
from lms_desktop.client.exports import remember_export
from lms_desktop.client.files.local_autosaves import SavedText
from lms_desktop.client.files.printouts import safe_file_name
from lms_desktop.client.formatting import format_time_ago, now_ms
from lms_desktop.client.session import Role
from lms_desktop.client.tutor import answer_labels, safety
from lms_desktop.client.tutor import conversations as conversations_api
from lms_desktop.client.tutor import tutor as api
from lms_desktop.client.tutor import tutor_settings as settings_api
from lms_desktop.client.tutor.chat import ExchangeState
from lms_desktop.client.tutor.conversations import Conversation
from lms_desktop.client.tutor.exchanges import Exchange
from lms_desktop.client.tutor.practice_results import send_results
from lms_desktop.client.tutor.self_check import SelfCheck, Topic, question_text
from lms_desktop.client.tutor.study import Suggestion, list_study_materials, suggest_questions
from lms_desktop.i18n import N_, _, format_integer, ngettext, pgettext
from lms_desktop.school.changes import ChangeSet
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.tutor.tutor import TutorMode, TutorPolicyRow
from lms_desktop.views.chat.check_card import CheckCard
from lms_desktop.views.chat.welcome import WelcomePanel
from lms_desktop.views.screen.autosave import TextAutosave
from lms_desktop.views.screen.chat_state import (
    READY_STATUS_POLL_MS,
    STATUS_POLL_MS,
    TutorChat,
    tutor_status_label,
)
from lms_desktop.views.screen.page import RELOAD_DELAY_MS, Page, PageContext, Route
from lms_desktop.views.tutor.ask_instructor import AskInstructorDialog
from lms_desktop.views.tutor.attachment_editor import AttachmentEditor
from lms_desktop.views.tutor.exchange_card import ExchangeActions, ExchangeCard
from lms_desktop.views.tutor.safety import SafetyCard, TellInstructorDialog
from lms_desktop.views.tutor.summary_dialog import SummaryDialog
from lms_desktop.views.viewer.citation_panel import CitationPanel, CitationSplitter
from lms_desktop.views.viewer.file_actions import FileActions
from lms_desktop.views.widgets.common import (
    Banner,
    ElidedLabel,
    EmptyState,
    ScrollPage,
    attach_menu,
    button,
    clear_layout,
    hbox,
    icon_button,
    label,
    restyle,
    set_visible,
    shortcut,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.dialogs import Dialog, choose_save_path
from lms_desktop.views.widgets.fields import Composer
from lms_desktop.views.widgets.screen_reader import announce
from lms_desktop.views.widgets.tables import Column, Table
from lms_desktop.views.widgets.tasks import ReloadTimer

MAX_CHAT_WIDTH = 860


class TutorChatPage(Page):
    """A conversation with the tutor.

    The route's `key` is the course and its `item` the assignment, if any.

    Attributes:
        is_narrow: There is no room for a cited page beside the conversation, so it takes its place.
    """

    is_narrow: ClassVar[bool] = False
    reload_on = Changes.TUTOR | Changes.MATERIALS | Changes.ASSIGNMENTS
    shortcut_help = (
        ("Enter", N_("Ask")),
        ("Shift+Enter", N_("New line")),
        ("Ctrl+N", N_("New conversation")),
        ("Ctrl+H", N_("Conversation history")),
        ("Ctrl+M", answer_labels.ASK_INSTRUCTOR),
        ("Esc", N_("Close the cited page")),
    )

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._course = self.course_id = route.key
        self._assignment: int | None = route.item
        self._is_course_wide = route.item is None
        self._course_title = ""
        self._checked_text = ""
        self._state: api.TutorState | None = None
        self._setting: TutorPolicyRow | None = None
        self._cards: dict[int, ExchangeCard] = {}
        self._check_cards: dict[int, CheckCard] = {}
        self._history: tuple[Conversation, ...] = ()
        self._is_student = context.session.person.role == Role.STUDENT
        self._subtitle = ElidedLabel("", "muted")
        self._suggested_when_ready: bool | None = None  # None until suggestions have been requested
        self._is_queued = False  # the typed question is sent when the current answer ends
        self._status = Banner()
        self._notice = Banner("", "warning")
        self._build_header()
        self._build_transcript()
        self._build_footer()
        chat = QWidget()
        chat.setMaximumWidth(MAX_CHAT_WIDTH)
        chat.setLayout(
            vbox(
                self._header,
                self._scroll,
                self._status,
                self._notice,
                self._footer,
                gap=4,
                margins=(0, 8, 0, 0) if self.is_narrow else (20, 12, 12, 6),
                stretch=1,
            )
        )
        left = QWidget()
        left.setMinimumWidth(370)
        left.setLayout(hbox(chat, gap=0))
        left.layout().setAlignment(chat, Qt.AlignmentFlag(0))
        self.cited = CitationPanel("ask", context.session, self.tasks, margins=(0, 12, 16, 12))
        self._split = CitationSplitter(
            "ask.split", left, cited=self.cited, collapsible=left if self.is_narrow else None
        )
        self._split.setStretchFactor(0, 1)
        self.set_content(self._split)
        self._poll_timer = QTimer(self, interval=STATUS_POLL_MS)
        self._poll_timer.timeout.connect(lambda: self.tasks.start(self._load_state(), key="state"))
        self._poll_timer.start()
        self._records_debouncer = ReloadTimer(
            self, self.tasks, "records", self._refresh_record_answers, RELOAD_DELAY_MS
        )
        self._checks_debouncer = ReloadTimer(
            self, self.tasks, "checks", self._refresh_checks, RELOAD_DELAY_MS
        )
        key = (self._course, self._assignment)
        self._chat = context.tutor_chats.get(key) or TutorChat(context.session, *key)
        self._set_chat(self._chat)

    # Layout

    def _build_header(self) -> None:
        self._new_button = icon_button(
            "edit", "ask.new", _("New conversation (Ctrl+N)"), self.new_conversation
        )
        self._history_button = icon_button(
            "history", "ask.history", _("Conversation history (Ctrl+H)"), self.show_history
        )
        more = attach_menu(
            icon_button("more", "ask.more", _("Revise, print or save")),
            "ask.more",
            (
                ("summary", "text", _("Summary ..."), self._open_summary),
                ("practice", "quiz", _("Practice"), lambda: self._practise("")),
                ("print", "print", _("Print ..."), self._print),
                ("pdf", "download", _("Save as PDF ..."), lambda: self._save_as(".pdf")),
                ("text", "download", _("Save as text ..."), lambda: self._save_as(".txt")),
            ),
        )
        self._summary_action, _practice, *self._export_actions = more.menu().actions()
        more.menu().insertSeparator(self._export_actions[0])
        title = label(_("Ask the tutor"), "title")
        tools = hbox(self._new_button, self._history_button, more, gap=2)
        self._header = wrap_layout(
            hbox(title, self._subtitle, tools, gap=12, margins=(4, 0, 0, 8), stretch=1)
        )

    def _build_transcript(self) -> None:
        self._exchanges = vbox(gap=24)
        self._summary_button = button(
            _("Summary"), "ask.summary", icon_name="text", on_click=self._open_summary
        )
        practice = button(
            _("Practice"), "ask.practice", icon_name="quiz", on_click=lambda: self._practise("")
        )
        self._empty = WelcomePanel(
            _("Ask about this course") if self._is_course_wide else _("Ask about this assignment"),
            _(
                "The tutor answers from the course materials and cites its sources. If it cannot help, you "
                "can ask your instructor."
            )
            if self._is_student
            else _(
                "The tutor answers from the course materials and cites its sources. If it cannot help, "
                "students can ask you."
            ),
            (self._summary_button, practice),
        )
        on_report = (lambda: self._tell_instructor(self.composer.trimmed_text)) if self._is_student else None
        self._safety_card = SafetyCard("ask.help", on_report)
        self._scroll = ScrollPage(
            self._empty, self._exchanges, self._safety_card, None, gap=16, padding=4, width=MAX_CHAT_WIDTH
        )

    def _build_footer(self) -> None:
        self.composer = Composer(
            "ask.question",
            _("Your question about this course")
            if self._is_course_wide
            else _("Your question about this assignment"),
            api.MAX_QUESTION_LENGTH,
        )
        self.composer.setToolTip(_("Shift+Enter starts a new line."))
        self._autosave = TextAutosave(self.composer, self.context)
        self.privacy_note = label(
            _("Your instructors and teaching assistants can read this conversation. Other students cannot.")
            if self._is_student
            else _("Course staff can read your conversations with the tutor."),
            "small",
            wrap=True,
        )
        self._help_button = button(
            _("Unsafe or in crisis? Get help"), "ask.get_help", kind="link", on_click=self._toggle_help
        )
        set_visible(self._help_button, self._is_student)
        self.composer.setAccessibleDescription(self.privacy_note.text())
        self.composer.sent.connect(self.ask)
        self.composer.edited.connect(lambda: self._set_queued(False))
        self.composer.edited.connect(self._update_controls)
        self._queued_note = ElidedLabel(_("Your question will be sent after this answer."), "small")
        self._queued_note.hide()
        self._count = label("", "small")
        self._ask_button = button(_("&Ask"), "ask.send", kind="primary", icon_name="send", on_click=self.ask)
        self.attachment = AttachmentEditor(self)
        self.attachment.edited.connect(self._update_controls)
        self.composer.installEventFilter(self.attachment)
        actions = attach_menu(
            icon_button("plus", "ask.actions", _("Attach or check work, or ask the instructor")),
            "ask",
            (
                ("attach", "paperclip", _("Attach my &work"), self.attachment.expand),
                ("check", "check", _("Chec&k my work"), self.check_work),
                ("instructor", "person", _("Ask the &instructor"), lambda: self.ask_instructor(None)),
            ),
        )
        actions.setIconSize(QSize(20, 20))
        _attach, self._check_action, instructor_action = actions.menu().actions()
        instructor_action.setVisible(self._is_student)
        input_row = hbox(actions, self.composer, self._ask_button, gap=6, margins=(0, 0, 4, 0), stretch=1)
        self._footer = wrap_layout(
            vbox(
                self.attachment,
                hbox(self._autosave.notice, None, self._queued_note, self._count, margins=(40, 0, 0, 0)),
                input_row,
                hbox(self.privacy_note, self._help_button, margins=(4, 2, 0, 0), stretch=0),
                gap=2,
            )
        )
        for keys, action in {
            "Ctrl+N": self.new_conversation,
            "Ctrl+H": self.show_history,
            "Ctrl+M": lambda: self.ask_instructor(None),
        }.items():
            shortcut(self, keys, action)

    # Loading

    async def load(self) -> None:
        course = await courses_api.get_course(self.session, self._course)
        subtitle = course.content.title
        if self._assignment is not None:
            row = await courses_api.get_assignment(self.session, self._assignment)
            subtitle = f"{subtitle}  ·  {row.content.title}"
        self._course_title = course.content.title
        self.attachment.script = course.locale.script
        self._subtitle.set_full_text(subtitle)
        self._history = await conversations_api.list_own_conversations(
            self.session, course=self._course, assignment=self._assignment
        )
        setting = await settings_api.get_effective_setting(
            self.session, course=self._course, assignment=self._assignment
        )
        self.show_setting(setting)
        await self._chat.refresh_record_answers()
        await self._load_state()
        if not self.is_loaded:
            # A question in flight is still autosaved. Hide it so that it is not sent twice.
            name, attachment = api.question_autosave_names(self._course, self._assignment)
            self._autosave.open(name, restore=not self._chat.is_running)
            self.attachment.autosave.open(attachment)
            self._refresh_checks()
            self.composer.setFocus()

    async def _load_suggestions(self, *, asks_tutor: bool) -> None:
        suggestions = await suggest_questions(self.session, course=self._course, asks_tutor=asks_tutor)
        self._empty.show_suggestions(suggestions, self._ask_suggestion)

    def _ask_suggestion(self, suggestion: Suggestion) -> None:
        self._start(suggestion.text, "", study=suggestion.study)
        self.composer.setFocus()

    def on_changes(self, changes: ChangeSet) -> None:
        """Also refresh the checks, the suggestions and the answers that came from the school's records."""
        super().on_changes(changes)
        if changes.areas & (Changes.MATERIALS | Changes.ASSIGNMENTS | Changes.QUIZZES):
            self._checks_debouncer.schedule()
        if changes.areas & Changes.MATERIALS:
            self._suggested_when_ready = None
        if changes.areas & (Changes.SUBMISSIONS | Changes.GRADES):
            self._records_debouncer.schedule()

    def _refresh_record_answers(self) -> None:
        self.tasks.start(self._chat.refresh_record_answers(), key="records")

    async def _load_state(self) -> None:
        state = await api.get_tutor_state(self.session, course=self._course)
        self.show_tutor_state(state)
        is_ready = state.state == "ready"
        if self._is_course_wide and not self._chat.states and self._suggested_when_ready != is_ready:
            self._suggested_when_ready = is_ready
            self.tasks.start(self._load_suggestions(asks_tutor=is_ready), key="suggestions")

    def show_tutor_state(self, state: api.TutorState) -> None:
        """Say so if the tutor is unavailable or not ready."""
        self._state = state
        text, tone = tutor_status_label(state)
        self._status.set_message(
            "" if tone == "success" else text, "danger" if tone == "danger" else "accent"
        )
        self._poll_timer.setInterval(READY_STATUS_POLL_MS if state.state == "ready" else STATUS_POLL_MS)
        self._update_controls()

    def show_setting(self, setting: TutorPolicyRow) -> None:
        """Show any restriction that the instructor has put on the tutor."""
        self._setting = setting
        off = setting.mode is TutorMode.OFF
        self._notice.set_message(
            settings_api.describe_restriction(setting, self.context.zone), "warning" if off else "accent"
        )
        self._update_controls()

    def _toggle_help(self) -> None:
        self._show_help(self._safety_card.visibleRegion().isEmpty())

    def _show_help(self, visible: bool = True) -> None:
        """Show or hide the standalone safety message."""
        self._safety_card.set_text(safety.get_safety_message(self.session) if visible else "")
        self._empty.setVisible(not visible and not self._chat.states)
        self._scroll.anchor_to(self._safety_card if visible else None)

    def _tell_instructor(self, message: str) -> None:
        TellInstructorDialog(self, self.context, self._course, self._assignment, message).open()

    @property
    def _is_available(self) -> bool:
        is_off = self._setting is not None and self._setting.mode is TutorMode.OFF
        return not is_off and (self._state is None or self._state.can_ask)

    def _update_controls(self) -> None:
        ready = self.composer.can_send and self.attachment.is_within_limit
        is_idle = self._is_available and not self._chat.is_running
        self._ask_button.setEnabled(ready and self._is_available)
        for control in (self._summary_button, self._summary_action, self._empty.suggestions):
            control.setEnabled(is_idle)
        has_only_attachment = bool(self.attachment.attached_text) and not self.composer.trimmed_text
        has_work = ready or (has_only_attachment and self.attachment.is_within_limit)
        self._check_action.setEnabled(has_work and is_idle)
        if (
            self.composer.trimmed_text
            and not (ready and is_idle)
            and self.composer.trimmed_text != self._checked_text
        ):
            # It cannot be sent, so run the safety check while it is typed.
            self._checked_text = self.composer.trimmed_text
            self.tasks.start(safety.check_phrases(self._checked_text, self._show_help), key="phrases")
        length = self.composer.max_length - self.composer.remaining_length
        self._count.setText(
            _("{length} of {most}").format(
                length=format_integer(length), most=format_integer(self.composer.max_length)
            )
        )
        self._count.setVisible(length > self.composer.max_length // 2)
        restyle(self._count, tone="danger" if self.composer.remaining_length < 0 else "")
        for action in self._export_actions:
            action.setEnabled(any(state.exchange for state in self._chat.states))
        self._new_button.setEnabled(bool(self._chat.states))

    # The conversation

    def _set_chat(self, chat: TutorChat) -> None:
        self.context.tutor_chats[self._course, self._assignment] = chat
        if chat is not self._chat:
            self._chat.changed.disconnect(self._on_change)
        self._chat = chat
        self._set_queued(False)
        self._show_help(False)
        chat.changed.connect(self._on_change)
        self._cards.clear()
        self._check_cards.clear()
        clear_layout(self._exchanges)
        for index in range(len(chat.states)):
            self._on_change(index)
        self._update_controls()

    def _on_change(self, index: int) -> None:
        state = self._chat.states[index]
        card = self._cards.get(index)
        if card is None:
            card = self._add_card(index)
            card.show_state(state)
            self._scroll_to_answer(card, state)
        else:
            self._announce(card.state, state)
            if state.help_text and not card.state.help_text:
                self._scroll.anchor_to(card)
            if not state.is_running and card.stop.hasFocus():
                self.composer.setFocus()  # the Stop button is about to disappear
            card.show_state_throttled(state)
        if not state.is_running and index == len(self._chat.states) - 1:
            self._on_finished(state)

    def _add_card(self, index: int) -> ExchangeCard:
        actions = ExchangeActions(
            self.open_source,
            cancel=self._cancel,
            retry=self._retry,
            confirm=self._confirm,
            summarise=self._summarise,
            practise=self._practise,
            ask_instructor=self.ask_instructor if self._is_student else None,
            navigate=self.context.navigate,
            report_risk=self._tell_instructor if self._is_student else None,
        )
        card = ExchangeCard(f"ask.exchange.{index + 1}", actions, self.context.zone)
        self._cards[index] = card
        self._exchanges.addWidget(card)
        self._drop_unopened_checks(before=index)
        if index in self._chat.checks:
            self._show_check(index)
        self._show_help(False)
        return card

    def _scroll_to_answer(self, card: ExchangeCard, state: ExchangeState) -> None:
        """Put an exchange at the top of the view, without its question if that would push the answer out."""
        view = self._scroll.viewport()
        question_height = card.bubble.layout().totalHeightForWidth(view.width() * 3 // 4)
        is_long = question_height > view.height() // 3
        self._scroll.anchor_to(card.reply if is_long and not state.help_text else card)

    def _announce(self, previous: ExchangeState | None, current: ExchangeState) -> None:
        announcement = ""
        if current.hides_refusal:
            return
        is_checked = current.exchange is not None and current.exchange.is_work_check
        if is_checked and previous is not None and previous.is_running:
            announcement = current.reason
        elif current.sources and (previous is None or not previous.sources):
            announcement = ngettext(
                "{count} passage found in the course materials",
                "{count} passages found in the course materials",
                len(current.sources),
            ).format(count=len(current.sources))
        elif previous is not None and previous.is_running and not current.is_running:
            announcement = current.ending
        if announcement:
            announce(self, announcement)

    def _on_finished(self, state: ExchangeState) -> None:
        self._update_controls()
        self.tasks.start(self._load_state(), key="state")  # the queue is now shorter
        if state.exchange is not None:
            self._autosave.finish_send()
        self._offer_check(len(self._chat.states) - 1)
        was_queued = self._is_queued
        self._set_queued(False)
        if was_queued and state.failure in ("", "cancelled"):  # otherwise she may want to try again first
            QTimer.singleShot(0, self, self.ask)

    def _set_queued(self, is_queued: bool) -> None:
        self._is_queued = is_queued
        self._queued_note.setVisible(is_queued)
        if is_queued:
            announce(self, self._queued_note.full_text)

    def ask(self) -> None:
        """Send the typed question. One that cannot be sent yet still gets the safety check.

        While an answer is being written, the question stays in its field, and is sent when that answer ends
        unless it is edited meanwhile.
        """
        can_send = self._ask_button.isEnabled() and self.composer.can_send
        self._set_queued(can_send and self._chat.is_running)
        if can_send and not self._is_queued:
            self.composer.setFocus()  # the Ask button is about to be disabled
            text = self.composer.trimmed_text
            self._autosave.begin_send()
            self._start(text, self.attachment.attached_text)
            self.attachment.reset()
        else:
            check = safety.check_message(
                self.session,
                self.composer.trimmed_text,
                self._show_help,
                attached_text=self.attachment.attached_text,
            )
            self.tasks.start(check, key="safety")

    def check_work(self) -> None:
        """Send the typed and the attached text as work to be checked."""
        text = self.composer.trimmed_text or _("Check my work")
        self._autosave.begin_send()
        self._start(text, self.attachment.attached_text, study=api.CHECK_WORK)
        self.attachment.reset()
        self.composer.setFocus()

    def _start(
        self,
        text: str,
        attached_text: str,
        *,
        confirmed: bool = False,
        study: api.StudyTask | None = None,
        explains: Exchange | None = None,
    ) -> None:
        if not self._chat.is_running:
            chat = self._chat
            last = len(chat.states) - 1
            if last >= 0 and chat.states[last].failure and chat.states[last].exchange is None:
                self._scroll.anchor_to(None)
                card = self._cards.pop(last)  # replace a question that was not accepted
                self._exchanges.removeWidget(card)
                card.deleteLater()
            # Owned by the shell, so the answer keeps streaming if the user leaves the page.
            answering = chat.ask(
                text, attached_text=attached_text, confirmed=confirmed, study=study, explains=explains
            )
            self.context.run_in_background(self._discard_autosave_after(answering, chat))
            self._update_controls()

    async def _discard_autosave_after(self, answering: Awaitable[None], chat: TutorChat) -> None:
        """Wait for an answer, and delete the autosave of its question even if this page has closed."""
        await answering
        state = chat.states[-1]
        if state.exchange is None or self.session.locked:
            return
        name, _attachment = api.question_autosave_names(self._course, self._assignment)
        saved = await self.session.local_autosaves.load(name, SavedText)
        if saved is not None and saved.text.strip() == state.question:
            self.session.local_autosaves.save_soon(name, None)

    def _retry(self, state: ExchangeState) -> None:
        """Repeat a question that failed, or whose explanation was deferred."""
        self._start(
            state.question,
            state.attached_text,
            confirmed=state.confirmed,
            study=state.study,
            explains=state.exchange if state.is_deferred else None,
        )
        self.composer.setFocus()

    def _confirm(self, state: ExchangeState) -> None:
        self._start(state.question, state.attached_text, confirmed=True)
        self.composer.setFocus()

    def _open_summary(self) -> None:
        self.tasks.start(self._choose_summary(), key="summary")

    async def _choose_summary(self) -> None:
        materials = await list_study_materials(self.session, course=self._course)
        if materials:
            SummaryDialog(self, self.context, materials, partial(self._summarise, _("Summary"))).open()
        else:
            self.messages.warning(_("The course materials contain no text to quote."))

    def _summarise(self, request: str, document: Source) -> None:
        self._start(request, "", study=api.StudyTask(api.StudyKind.SUMMARY, document.document, document.file))
        self.composer.setFocus()

    def _practise(self, topic: str) -> None:
        self.context.navigate(Route("practice", self._course, self._course_title, topic))

    def _cancel(self) -> None:
        self.tasks.start(self._chat.cancel())

    def new_conversation(self) -> None:
        """Start a new conversation. The current one remains in the history."""
        if self._chat.states:
            if self._chat.is_running:
                self.context.run_in_background(self._chat.cancel())
            self._set_chat(TutorChat(self.session, self._course, self._assignment))
            self.refresh()
        self.composer.setFocus()

    def show_history(self) -> None:
        """Open the list of earlier conversations."""
        ConversationHistoryDialog(self, self.context, self._history, self._on_history_selected).open()

    def _on_history_selected(self, conversation: Conversation) -> None:
        if conversation.first_exchange.conversation != self._chat.conversation:
            self.tasks.start(self._resume_conversation(conversation), key="earlier")

    async def _resume_conversation(self, conversation: Conversation) -> None:
        loaded = await conversations_api.load_conversation(
            self.session, conversation=conversation.first_exchange.conversation
        )
        if self._chat.is_running:
            self.context.run_in_background(self._chat.cancel())
        self._set_chat(TutorChat.resume(self.session, loaded))
        self.tasks.start(self._chat.recheck_safety(), key="recheck")
        self.composer.setFocus()

    # Check yourself

    def _offer_check(self, index: int) -> None:
        topic = Topic.of(self._chat.states[index])
        if topic is None:
            self._drop_unopened_checks(before=index + 1)  # the safety message may have come after the answer
        elif index not in self._chat.checks and not self._is_queued:
            self.tasks.start(self._find_check(self._chat, index, topic), key="check")

    async def _find_check(self, chat: TutorChat, index: int, topic: Topic) -> None:
        check = SelfCheck(self.session, self._course, topic)
        asked = {question_text(other.question) for other in chat.checks.values() if other.question}
        with suppress(ClientError):  # nobody asked for this, and Practice reports the same problems
            await check.choose_question(asked)
        if chat is self._chat and index == len(chat.states) - 1 and Topic.of(chat.states[index]):
            chat.checks[index] = check
            self._show_check(index)

    def _show_check(self, index: int) -> None:
        check = self._chat.checks[index]
        card = CheckCard(f"ask.exchange.{index + 1}.check", check, self.open_source)
        card.advanced.connect(partial(self._on_check_advanced, check))
        self._check_cards[index] = card
        self._cards[index].follow_up.addWidget(card)

    def _on_check_advanced(self, check: SelfCheck, current: QWidget) -> None:
        self._scroll.anchor_to(current)
        if check.is_finished:
            self.composer.setFocus()
            self._send_results()

    def _drop_unopened_checks(self, *, before: int) -> None:
        """Withdraw the offers below earlier answers, so that their questions can be offered again."""
        for index, check in list(self._chat.checks.items()):
            if index < before and not check.is_open:
                del self._chat.checks[index]
                if self._check_cards.pop(index, None) is not None:
                    clear_layout(self._cards[index].follow_up)

    def _refresh_checks(self) -> None:
        self.tasks.start(self._update_checks(), key="checks")

    async def _update_checks(self) -> None:
        for card in list(self._check_cards.values()):
            is_pending = card.check.question is not None and not card.check.is_finished
            if is_pending and await card.check.update() and isValid(card):
                card.show_check()

    def on_leave(self) -> None:
        if self._chat.checks:
            self._send_results()

    def _send_results(self) -> None:
        self.context.run_in_background(send_results(self.session))

    # Citations, escalation and export

    def open_source(self, source: Source) -> None:
        """Open a cited page in the side panel. The chat narrows, so the chosen citation is kept in place."""
        citation = self.focusWidget()
        if citation is not None and self._scroll.widget().isAncestorOf(citation):
            self._scroll.keep_in_place(citation)
        self._split.open_source(source)

    def ask_instructor(self, state: ExchangeState | None) -> None:
        """Open the dialog that forwards an exchange's question, or the typed text, to the instructor."""
        if not self._is_student:
            return
        question = state.question if state is not None else self.composer.trimmed_text
        if not question and self._chat.states:
            question = self._chat.states[-1].question
        near = (state.nearest,) if state is not None and state.nearest is not None else ()
        dialog = AskInstructorDialog(
            self,
            self.context,
            course=self._course,
            assignment=self._assignment,
            question=question,
            conversation=self._chat.as_conversation(),
            pages=near,
        )
        if state is None:  # otherwise the composer may hold unrelated text
            dialog.accepted.connect(self._clear_composer)
        dialog.open()

    def _clear_composer(self) -> None:
        self.composer.clear()
        self._autosave.finish_send()

    def _save_as(self, suffix: str) -> None:
        chat = self._chat.as_conversation()
        if chat is not None:
            name = safe_file_name(
                _("Tutor - {course_title}{suffix}").format(course_title=self._course_title, suffix=suffix),
                fallback=f"conversation{suffix}",
            )
            choose_save_path(
                self, _("Save this conversation"), name, lambda path: self.tasks.start(self._save(path))
            )

    def _print(self) -> None:
        chat = self._chat.as_conversation()
        if chat is not None:
            conversation = self._chat.conversation
            FileActions(self, self.context, self.tasks, holds_grades=True).print(
                _("Tutor - {course_title}").format(course_title=self._course_title),
                lambda: conversations_api.render_conversation_pdf(self.session, conversation=conversation),
            )

    async def _save(self, path: Path) -> None:
        written = await conversations_api.export_conversation(
            self.session, conversation=self._chat.conversation, destination=path
        )
        await remember_export(self.session, written)
        self.messages.success(_("Saved: {name}").format(name=written.name), hint=str(written.parent))

    def close_page(self) -> None:
        self._poll_timer.stop()
        self._chat.changed.disconnect(self._on_change)
        super().close_page()
        self.cited.clear()


class ConversationHistoryDialog(Dialog):
    """Lists earlier conversations, newest first, and passes the selected one to `on_open`."""

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        conversations: tuple[Conversation, ...],
        on_open: Callable[[Conversation], None],
    ) -> None:
        super().__init__(
            parent, "conversations", _("Conversation history"), _("&Open"), context.messages, width=720
        )
        self._on_open = on_open
        zone = context.zone
        self.table: Table[Conversation] = Table(
            "conversations.list",
            _("Conversation history"),
            [
                Column(
                    _("First question"),
                    lambda conversation: " ".join(conversation.first_question.split()),
                    strong=True,
                ),
                Column(
                    _("Topic"),
                    lambda conversation: conversation.assignment_title or _("Whole course"),
                    170,
                    muted=True,
                ),
                Column(
                    pgettext("asked by a student", "Questions"),
                    lambda conversation: str(len(conversation.exchanges)),
                    60,
                    right=True,
                    key=lambda conversation: len(conversation.exchanges),
                ),
                Column(
                    _("Last activity"),
                    lambda conversation: format_time_ago(conversation.last_asked_ms, zone, now_ms()),
                    130,
                    muted=True,
                ),
            ],
            identity=lambda conversation: conversation.first_exchange.conversation,
        )
        self.table.set_rows(conversations)
        self.table.fit_to_rows(9)
        self.table.row_selected.connect(
            lambda conversation: self.submit_button.setEnabled(conversation is not None)
        )
        self.table.row_activated.connect(lambda _: self.submit())
        empty = EmptyState(
            "tutor",
            _("No conversations yet"),
            _("Your conversations with the tutor will appear here. Course staff can also read them."),
        )
        set_visible(self.table, bool(conversations))
        set_visible(empty, not conversations)
        self.submit_button.setEnabled(False)
        self.add(self.table, empty)
        if conversations:
            self.table.select(conversations[0].first_exchange.conversation)
        self.accepted.connect(self._open_selected)

    def _open_selected(self) -> None:
        conversation = self.table.selected_row()
        if conversation is not None:
            self._on_open(conversation)

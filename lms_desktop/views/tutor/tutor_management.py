"""The staff page for a course's tutor: students' conversations and the tutor's settings."""

from collections.abc import Callable, Sequence

from msgspec.structs import replace
from PySide6.QtCore import QTimer
from PySide6.QtWidgets import (
    QCheckBox,
    QComboBox,
    QRadioButton,
    QTabWidget,
    QVBoxLayout,
    QWidget,
)

from lms_desktop.client.courses import course as courses_api
from lms_desktop.client.courses.sources import Source
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.formatting import format_datetime, format_time_ago, now_ms
from lms_desktop.client.messages.threads import list_class_answers
from lms_desktop.client.tutor import conversations as conversations_api
from lms_desktop.client.tutor import tutor as api
from lms_desktop.client.tutor import tutor_settings as settings_api
from lms_desktop.client.tutor.chat import state_from_exchange
from lms_desktop.client.tutor.conversations import Conversation
from lms_desktop.client.tutor.insights import load_insights
from lms_desktop.client.tutor.languages import language_warning
from lms_desktop.i18n import N_, _, ngettext
from lms_desktop.school import limits
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.tutor.tutor import TutorHelpLevel, TutorMode, TutorSettingRow
from lms_desktop.views.screen.autosave import FormAutosave
from lms_desktop.views.screen.chat_state import READY_STATUS_POLL_MS, STATUS_POLL_MS, tutor_status_label
from lms_desktop.views.screen.page import Page, PageContext, Route
from lms_desktop.views.screen.student_links import student_link
from lms_desktop.views.tutor.exchange_card import ExchangeActions, ExchangeCard
from lms_desktop.views.tutor.insights import InsightsTab
from lms_desktop.views.tutor.skills import ClassSkillsTab
from lms_desktop.views.tutor.tutor_trial import TutorTrialDialog
from lms_desktop.views.viewer.citation_panel import CitationPanel, CitationSplitter
from lms_desktop.views.viewer.file_actions import FileActions
from lms_desktop.views.widgets.common import (
    Banner,
    EmptyState,
    ScrollPage,
    button,
    clear_layout,
    hbox,
    label,
    named,
    restyle,
    vbox,
    wrap_layout,
)
from lms_desktop.views.widgets.composition import LineEdit
from lms_desktop.views.widgets.dialogs import Dialog, form_field
from lms_desktop.views.widgets.due_date_edit import DueDateEdit
from lms_desktop.views.widgets.fields import DropDown
from lms_desktop.views.widgets.number_fields import SpinBox
from lms_desktop.views.widgets.tables import Column, Table

LIST_WIDTH = 470
CONVERSATION_WIDTH = 540
MAX_CONVERSATION_WIDTH = 760
MIN_WIDTHS = (350, 330)  # list, conversation
MODE_TONES = {TutorMode.ON: "success", TutorMode.HINTS: "accent", TutorMode.OFF: "warning"}


class TutorManagementPage(Page):
    """Tabs for reviewing conversations and editing tutor settings. The route's `key` is the course."""

    reload_on = Changes.TUTOR | Changes.COURSES | Changes.ASSIGNMENTS | Changes.MESSAGES
    shortcut_help = (("Enter", N_("Edit the setting")), ("Esc", N_("Close the cited page")))

    def __init__(self, context: PageContext, route: Route) -> None:
        super().__init__(context)
        self._course = self.course_id = route.key
        self._title = label("", "muted")
        self._status = label("", "small")
        self._indexing_note = label("", "small", wrap=True)
        self._indexing_note.hide()
        self.language_notice = Banner("", "warning")
        self._chat_button = button(
            _("&Try the tutor"), "tutor.try", icon_name="tutor", on_click=self._open_chat
        )
        self._trial_button = button(_("&Run a test ..."), "tutor.try_many", on_click=self._open_trial)
        self.tabs = named(QTabWidget(), "tutor.tabs", _("Tutor tabs"))
        self.tabs.tabBar().setObjectName("tutor.tab_bar")
        self.tabs.tabBar().setAccessibleName(_("Tutor tabs"))
        self.conversations = _ConversationsTab(context, self)
        self.tabs.addTab(self.conversations, _("Conversations"))
        self.settings = self._settings_table()
        self._edit_button = button(
            _("&Edit ..."), "tutor.change", icon_name="edit", on_click=self._edit_setting
        )
        self._edit_button.setEnabled(False)
        tab = QWidget()
        note = label(
            _("If the course and an assignment have different settings, the stricter one applies."),
            "small",
            wrap=True,
        )
        tab.setLayout(
            vbox(hbox(note, self._edit_button, stretch=0), self.settings, None, gap=10, margins=(0, 10, 0, 0))
        )
        self.tabs.addTab(tab, _("Settings"))
        self.insights = InsightsTab(self)
        self.tabs.addTab(self.insights, _("Insights"))
        self.skills = ClassSkillsTab(self, self._course)
        self.tabs.addTab(self.skills, _("Skills"))
        head = hbox(
            vbox(label(_("Tutor"), "display"), self._title, self._status, gap=2),
            None,
            self._trial_button,
            self._chat_button,
        )
        self._poll_timer = QTimer(self, interval=STATUS_POLL_MS)
        self._poll_timer.timeout.connect(lambda: self.tasks.start(self._load_state(), key="state"))
        self._poll_timer.start()
        content = wrap_layout(
            vbox(
                head,
                self.language_notice,
                self._indexing_note,
                self.tabs,
                gap=12,
                margins=(24, 20, 24, 20),
                stretch=3,
            )
        )
        self.set_content_later(content)

    def _settings_table(self) -> Table[TutorSettingRow]:
        zone = self.context.zone
        table: Table[TutorSettingRow] = Table(
            "tutor.settings",
            _("Tutor settings"),
            [
                Column(_("Applies to"), lambda item: item.title or _("Whole course"), strong=True),
                Column(
                    _("Tutor"), lambda item: _mode_badge(item)[0], 130, tone=lambda item: _mode_badge(item)[1]
                ),
                Column(_("Period"), lambda item: _format_period(item, zone), 240, muted=True),
                Column(
                    _("Per hour"),
                    lambda item: str(item.per_hour or limits.DEFAULT_QUESTIONS_PER_HOUR),
                    90,
                    right=True,
                    key=lambda item: item.per_hour or limits.DEFAULT_QUESTIONS_PER_HOUR,
                ),
                Column(_("Reason"), lambda item: item.reason, muted=True, tip=lambda item: item.reason),
            ],
            identity=lambda item: item.assignment,
            sortable=False,
        )
        table.row_selected.connect(lambda item: self._edit_button.setEnabled(item is not None))
        table.row_activated.connect(lambda _: self._edit_setting())
        return table

    async def load(self) -> None:
        course = await courses_api.get_course(self.session, self._course)
        self._title.setText(course.content.title)
        self.language_notice.set_message(language_warning(course.locale), "warning")
        for widget in (self._chat_button, self._trial_button):
            widget.setVisible(course.is_staff)  # teaching assistants only read their group's conversations
        self.tabs.setTabVisible(1, course.is_staff)
        self.show_settings(await settings_api.list_settings(self.session, course=self._course))
        conversations = await conversations_api.list_course_conversations(self.session, course=self._course)
        self.conversations.show_conversations(course.content.title, conversations)
        insights = await load_insights(self.session, course=self._course, conversations=conversations)
        answers = await list_class_answers(self.session, course=self._course)
        self.insights.show_insights(insights, answers, is_staff=course.is_staff)
        await self.skills.load()
        await self._load_state()

    async def _load_state(self) -> None:
        self.show_tutor_state(await api.get_tutor_state(self.session, course=self._course))

    def show_tutor_state(self, state: api.TutorState) -> None:
        """Show where the tutor runs and which materials it could not index."""
        text, tone = tutor_status_label(state)
        self._status.setText(text)
        restyle(self._status, tone="" if tone == "success" else tone)
        message = str(state.message)
        self._indexing_note.setText(message if message != text else "")
        self._indexing_note.setVisible(bool(self._indexing_note.text()))
        self._poll_timer.setInterval(READY_STATUS_POLL_MS if state.state == "ready" else STATUS_POLL_MS)

    def show_settings(self, settings: Sequence[TutorSettingRow]) -> None:
        """Fill the settings table."""
        self.settings.set_rows(settings)
        self.settings.fit_to_rows(14)

    def _edit_setting(self) -> None:
        setting = self.settings.selected_row()
        if setting is not None:
            TutorSettingDialog(self, self.context, setting, self.refresh).open()

    def _open_chat(self) -> None:
        self.context.navigate(Route("ask", self._course, self._title.text()))

    def _open_trial(self) -> None:
        TutorTrialDialog(self, self.context, self._course, self._title.text(), self.settings.rows.rows).open()

    def close_page(self) -> None:
        self._poll_timer.stop()
        super().close_page()
        self.conversations.cited.clear()
        self.insights.cited.clear()


def _inherits_course_setting(setting: TutorSettingRow) -> bool:
    return setting.assignment > 0 and setting.revision is None


def _mode_badge(setting: TutorSettingRow) -> tuple[str, str]:
    if _inherits_course_setting(setting):
        return _("Course default"), ""
    return format_tutor_mode(setting.mode), MODE_TONES[setting.mode]


def _format_period(setting: TutorSettingRow, zone: str) -> str:
    span = format_time_window(setting, zone)
    if _inherits_course_setting(setting):
        return ""
    if setting.mode is not TutorMode.ON and not setting.is_active_at(now_ms()):
        return _("{span}  ·  tutor currently on").format(span=span) if span else _("tutor currently on")
    return span or _("until changed")


class _ConversationsTab(QWidget):
    """A filterable list of the course's conversations beside the selected one."""

    def __init__(self, context: PageContext, page: Page) -> None:
        super().__init__()
        self._context = context
        self._page = page
        self._course_title = ""
        self._conversations: tuple[Conversation, ...] = ()
        self._current: Conversation | None = None
        zone = context.zone
        self.student = DropDown("tutor.student", _("Filter by student"))
        self.assignment = DropDown("tutor.assignment", _("Filter by topic"))
        self.declined = named(
            QCheckBox(_("&Declined")), "tutor.declined", _("Only conversations with declined questions")
        )
        for box, all_text in ((self.student, _("All students")), (self.assignment, _("All topics"))):
            box.addItem(all_text, None)
            box.elide_to(10)
            box.setSizeAdjustPolicy(QComboBox.SizeAdjustPolicy.AdjustToMinimumContentsLengthWithIcon)
            box.currentIndexChanged.connect(lambda _: self._filter())
        self.declined.toggled.connect(lambda _: self._filter())
        self._summary = label("", "muted", wrap=True)
        self.table: Table[Conversation] = Table(
            "tutor.conversations",
            _("Conversations"),
            [
                Column(
                    _("Student"),
                    lambda conversation: conversation.first_exchange.name,
                    116,
                    strong=True,
                    link=student_link(
                        context, lambda row: (row.first_exchange.author, row.first_exchange.name)
                    ),
                ),
                Column(
                    _("First question"),
                    lambda conversation: " ".join(conversation.first_question.split()),
                    tip=lambda conversation: "  ·  ".join(
                        (
                            conversation.assignment_title or _("Whole course"),
                            format_time_ago(conversation.last_asked_ms, zone, now_ms()),
                        )
                    ),
                ),
                Column(
                    _("Questions"),
                    lambda conversation: str(len(conversation.exchanges)),
                    92,
                    right=True,
                    key=lambda conversation: len(conversation.exchanges),
                    minor=True,
                ),
                Column(
                    _("Declined"),
                    lambda conversation: (
                        str(conversation.declined_count) if conversation.declined_count else ""
                    ),
                    84,
                    tone=lambda _: "warning",
                    key=lambda conversation: conversation.declined_count,
                    minor=True,
                ),
            ],
            identity=lambda conversation: conversation.first_exchange.conversation,
        )
        self.table.row_selected.connect(self._on_selected)
        self._empty_state = EmptyState(
            "tutor", _("No conversations"), _("Students' conversations with the tutor will appear here.")
        )
        self.cited = CitationPanel("tutor", context.session, page.tasks)
        self._exchanges: QVBoxLayout = vbox(gap=24)
        self._save = FileActions(self, context, page.tasks).menu(
            "tutor", self._export_file_name, self._render_pdf, _("Save or print this conversation")
        )
        self._heading = label("", "strong", wrap=True)
        scroll = ScrollPage(self._exchanges, None, padding=4)
        right = wrap_layout(vbox(hbox(self._heading, self._save, stretch=0), scroll, gap=6, stretch=1))
        self._left = wrap_layout(
            vbox(
                hbox(self.student, self.assignment, self.declined, gap=8, stretch=0),
                self._summary,
                self.table,
                self._empty_state,
                gap=8,
                stretch=2,
            )
        )
        self._split = CitationSplitter(
            "tutor.split", self._left, right, cited=self.cited, collapsible=self._left
        )
        self._split.setSizes([LIST_WIDTH, CONVERSATION_WIDTH, 0])
        self._left.setMinimumWidth(MIN_WIDTHS[0])
        right.setMinimumWidth(MIN_WIDTHS[1])
        right.setMaximumWidth(MAX_CONVERSATION_WIDTH)
        self.setLayout(vbox(self._split, margins=(0, 10, 0, 0)))
        self._save.hide()

    def show_conversations(self, course_title: str, conversations: tuple[Conversation, ...]) -> None:
        """List conversations with declined questions first, then newest first."""
        self._course_title = course_title
        self._conversations = tuple(
            sorted(
                conversations,
                key=lambda conversation: (not conversation.declined_count, -conversation.last_asked_ms),
            )
        )
        students = sorted(
            {
                (conversation.first_exchange.name, conversation.first_exchange.author)
                for conversation in conversations
            }
        )
        assignments = sorted(
            {
                (
                    conversation.assignment_title or _("Whole course"),
                    conversation.first_exchange.assignment or 0,
                )
                for conversation in conversations
            }
        )
        self.student.replace_items(students)
        self.assignment.replace_items(assignments)
        self._filter()

    def _filter(self) -> None:
        student = self.student.currentData()
        assignment = self.assignment.currentData()
        rows = [
            conversation
            for conversation in self._conversations
            if (student is None or conversation.first_exchange.author == student)
            and (assignment is None or (conversation.first_exchange.assignment or 0) == assignment)
            and (conversation.declined_count or not self.declined.isChecked())
        ]
        question_count = sum(len(conversation.exchanges) for conversation in rows)
        declined = sum(conversation.declined_count for conversation in rows)
        people = len({conversation.first_exchange.author for conversation in rows})
        self._summary.setText(
            _("{questions} from {students}, {declined} declined").format(
                questions=ngettext("{n} question", "{n} questions", question_count).format(n=question_count),
                students=ngettext("{n} student", "{n} students", people).format(n=people),
                declined=declined,
            )
        )
        self.table.set_rows(rows)
        self.table.setVisible(bool(rows))
        self._empty_state.setVisible(not rows)
        if self.table.selected_row() is None and rows:
            self.table.select(rows[0].first_exchange.conversation)

    def _on_selected(self, conversation: Conversation | None) -> None:
        if conversation is not None:
            self._page.tasks.start(self._open(conversation), key="conversation")

    async def _open(self, conversation: Conversation) -> None:
        self.show_conversation(
            await conversations_api.load_conversation(
                self._context.session, conversation=conversation.first_exchange.conversation
            )
        )

    def show_conversation(self, conversation: Conversation) -> None:
        """Show one conversation."""
        if conversation == self._current:
            return
        self._current = conversation
        self._save.show()
        self._heading.setText(
            f"{conversation.first_exchange.name}  ·  {conversation.assignment_title or _('the course')}"
        )
        clear_layout(self._exchanges)
        for number, exchange in enumerate(conversation.exchanges, 1):
            card = ExchangeCard(
                f"tutor.exchange.{number}",
                ExchangeActions(self._open_source),
                self._context.zone,
                show_author=True,
            )
            card.show_state(state_from_exchange(exchange))
            self._exchanges.addWidget(card)

    def _open_source(self, source: Source) -> None:
        self._split.open_source(source)

    def _export_file_name(self) -> str:
        name = self._current.first_exchange.name if self._current is not None else ""
        return _("Tutor - {name}.pdf").format(name=name)

    async def _render_pdf(self) -> bytes:
        if self._current is None:
            raise InvalidInputError(_("Select a conversation first."))
        return await conversations_api.render_conversation_pdf(
            self._context.session, conversation=self._current.first_exchange.conversation
        )


MODES = {
    TutorMode.ON: (N_("&On"), N_("Answers questions and cites the course materials.")),
    TutorMode.HINTS: (N_("&Hints only"), N_("Quotes the course materials without writing an answer.")),
    TutorMode.OFF: (N_("O&ff"), N_("Students see your reason and can ask you instead.")),
}


STEPS = {
    TutorHelpLevel.HINT: N_("A hint on where to start"),
    TutorHelpLevel.BIGGER_HINT: N_("A hint, then the relevant passage"),
    TutorHelpLevel.WORKED_EXAMPLE: N_("A hint, the passage, then a worked example"),
}


MODE_WIDTH = 110


def format_tutor_mode(mode: TutorMode) -> str:
    """Return the translated name of a tutor mode."""
    return {TutorMode.ON: _("On"), TutorMode.HINTS: _("Hints only"), TutorMode.OFF: _("Off")}[mode]


def format_time_window(setting: TutorSettingRow, zone: str) -> str:
    """Return a setting's "from ... until ..." text, or "" if it has no time limits."""
    parts = []
    if setting.starts is not None:
        parts.append(_("from {when}").format(when=format_datetime(setting.starts, zone, now_ms())))
    if setting.ends is not None:
        parts.append(_("until {when}").format(when=format_datetime(setting.ends, zone, now_ms())))
    return " ".join(parts)


class TutorSettingDialog(Dialog):
    """Edits the tutor setting of a course or an assignment."""

    def __init__(
        self, parent: QWidget, context: PageContext, setting: TutorSettingRow, on_saved: Callable[[], None]
    ) -> None:
        about = f"“{setting.title}”" if setting.assignment else _("the whole course")
        super().__init__(
            parent,
            "tutor_setting",
            _("Tutor settings for {about}").format(about=about),
            _("&Save and apply"),
            context.messages,
            risk="visible",
            width=560,
        )
        self._session = context.session
        self._setting = setting
        name = "tutor_setting"
        self.modes: dict[TutorMode, QRadioButton] = {}
        for mode, (text, description) in MODES.items():
            choice = named(
                QRadioButton(_(text)),
                f"{name}.{mode.name.lower()}",
                f"{format_tutor_mode(mode)}: {_(description)}",
            )
            choice.setChecked(mode is setting.mode)
            choice.setMinimumWidth(MODE_WIDTH)
            self.modes[mode] = choice
            self.add(hbox(choice, label(_(description), "small"), None, gap=12))
        zone = context.zone
        self.starts = named(QCheckBox(_("F&rom")), f"{name}.starts", _("Set a start time"))
        self.start = DueDateEdit(
            f"{name}.start", _("Start time ({zone})").format(zone=zone), zone, setting.starts or now_ms()
        )
        self.ends = named(QCheckBox(_("&Until")), f"{name}.ends", _("Set an end time"))
        self.end = DueDateEdit(f"{name}.end", _("End time ({zone})").format(zone=zone), zone, setting.ends)
        for box, edit, time_ms in (
            (self.starts, self.start, setting.starts),
            (self.ends, self.end, setting.ends),
        ):
            box.setMinimumWidth(80)
            box.setChecked(time_ms is not None)
            edit.setEnabled(time_ms is not None)
            box.toggled.connect(edit.setEnabled)
            self.add(hbox(box, edit, None, gap=8))
        self.add(
            label(
                _(
                    "Time zone: {zone}. The tutor is available at all other times. Without dates, the "
                    "setting applies from now until you change it."
                ).format(zone=zone.replace("_", " ")),
                "small",
                wrap=True,
            )
        )
        self.per_hour = named(SpinBox(), f"{name}.per_hour", _("Questions per student per hour"))
        self.per_hour.setRange(1, limits.MAX_QUESTIONS_PER_HOUR)
        self.per_hour.setValue(setting.per_hour or limits.DEFAULT_QUESTIONS_PER_HOUR)
        self.per_hour.setMinimumWidth(90)
        self.steps = DropDown(f"{name}.steps", _("Level of help with assignments"))
        for step, step_text in STEPS.items():
            self.steps.addItem(_(step_text), step)
        self.steps.setCurrentIndex(self.steps.findData(setting.steps))
        self.reason = named(LineEdit(setting.reason), f"{name}.reason", _("Reason"))
        self.reason.setMaxLength(limits.MAX_REASON_LENGTH)
        self.add(
            hbox(form_field(_("&Questions per hour"), self.per_hour, _("for each student")), None),
            form_field(
                _("Help &with assignments"),
                self.steps,
                _(
                    "The tutor never does students' work. Each time they ask it to, it offers the next "
                    "level of help."
                ),
            ),
            form_field(
                _("R&eason"), self.reason, _("Shown to students when the tutor is off or limited to hints.")
            ),
        )
        FormAutosave(self, context, f"{setting.course}/{setting.assignment}")
        self.on_submit = self._save
        self.accepted.connect(on_saved)

    async def _save(self) -> None:
        starts = self.start.validated_timestamp() if self.starts.isChecked() else None
        ends = self.end.validated_timestamp() if self.ends.isChecked() else None
        if starts is not None and ends is not None and ends <= starts:
            self.end.setFocus()
            raise InvalidInputError(
                _("The end time must be after the start time."), hint=_("Choose a later end time.")
            )
        await settings_api.update_setting(
            self._session,
            setting=replace(self._setting, steps=self.steps.currentData()),
            mode=next(mode for mode, choice in self.modes.items() if choice.isChecked()),
            starts_ms=starts,
            ends_ms=ends,
            per_hour=self.per_hour.value(),
            reason=" ".join(self.reason.text().split()),
        )

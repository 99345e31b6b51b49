"""The student Messages page: their own threads and the answers published to their classes."""

from PySide6.QtWidgets import QTabWidget, QWidget

from lms_desktop.client.formatting import format_time_ago, now_ms
from lms_desktop.client.messages import threads as api
from lms_desktop.client.messages.threads import MessageThread, PublishedAnswer, ThreadSummary
from lms_desktop.i18n import N_, _, pgettext
from lms_desktop.text.tex_text import replace_tex
from lms_desktop.views.messages.thread_view import ThreadPage, format_title, format_topic, state_badge
from lms_desktop.views.screen.page import PageContext, Route
from lms_desktop.views.tutor.ask_instructor import AskInstructorDialog
from lms_desktop.views.widgets.common import EmptyState, button, hbox, label, named, vbox, wrap_layout
from lms_desktop.views.widgets.tables import ROW_HEIGHT, Column, Table

INITIAL_WIDTHS = (480, 530)  # list, thread
MIN_WIDTHS = (260, 400)


def status_badge(summary: ThreadSummary) -> tuple[str, str]:
    """Return the badge text and colour that a thread's student sees."""
    if summary.unread:
        return _("New message") if summary.is_from_staff else _("New reply"), "accent"
    return state_badge(summary, staff=False)


class StudentMessagesPage(ThreadPage):
    """Tabs for the student's threads and class answers. The route's `item` preselects one of either."""

    shortcut_help = (("Enter", N_("Open the message")), ("Esc", N_("Close the cited page")))

    def __init__(self, context: PageContext, route: Route) -> None:
        placeholder = EmptyState("question", _("Select a message"), _("The thread will appear here."))
        super().__init__(context, "questions", placeholder, staff=False)
        self._requested: int | None = route.item
        zone = context.zone
        self.threads: Table[ThreadSummary] = Table(
            "questions.mine",
            _("My messages"),
            [
                Column(
                    _("Message"),
                    lambda summary: _describe_thread(summary, zone),
                    tip=format_topic,
                ),
                Column(
                    "",
                    lambda summary: status_badge(summary)[0],
                    110,
                    tone=lambda summary: status_badge(summary)[1],
                ),
            ],
            identity=lambda summary: summary.question,
        )
        self.threads.verticalHeader().setDefaultSectionSize(ROW_HEIGHT + self.fontMetrics().lineSpacing())
        self.answers: Table[PublishedAnswer] = Table(
            "questions.class",
            _("Class answers"),
            [
                Column(
                    pgettext("asked by a student", "Question"),
                    lambda answer: answer.title,
                    strong=True,
                    tip=format_topic,
                ),
                Column("", lambda answer: _("New") if answer.new else "", 64, tone=lambda _: "accent"),
                Column(
                    _("Date"),
                    lambda answer: format_time_ago(answer.timestamp, zone, now_ms()),
                    132,
                    muted=True,
                    minor=True,
                ),
            ],
            identity=lambda answer: answer.answer,
        )
        self.threads.row_selected.connect(self._on_question)
        self.answers.row_selected.connect(self._on_answer)
        self._no_questions = EmptyState(
            "question",
            _("No messages yet"),
            _("Private messages between you and your instructors will appear here."),
        )
        self._no_answers = EmptyState(
            "people",
            _("No class answers yet"),
            _("Answers that your instructors share with the whole class will appear here."),
        )
        self.tabs = named(QTabWidget(), "questions.tabs", _("Messages"))
        self.tabs.tabBar().setObjectName("questions.tab_bar")
        self.tabs.tabBar().setAccessibleName(_("Messages"))
        for title, table, empty in (
            (_("My messages"), self.threads, self._no_questions),
            (_("Class answers"), self.answers, self._no_answers),
        ):
            tab = wrap_layout(vbox(table, empty, gap=0, margins=(0, 10, 0, 0), stretch=0))
            self.tabs.addTab(tab, title)
        self.tabs.currentChanged.connect(lambda _: self._on_tab())
        split = self.create_splitter(self.tabs, INITIAL_WIDTHS, MIN_WIDTHS)
        content = QWidget()
        new = button(_("&New message ..."), "questions.new", icon_name="plus", on_click=self._compose)
        head = hbox(label(_("Messages"), "display"), None, self.save, new)
        content.setLayout(vbox(head, split, gap=12, margins=(24, 20, 24, 20), stretch=1))
        self.set_content_later(content)
        self.show_placeholder()

    async def load(self) -> None:
        summaries = await api.list_own_threads(self.session)
        answers = await api.list_class_answers(self.session)
        self.show_questions(summaries, answers)

    def _compose(self) -> None:
        AskInstructorDialog(self, self.context, course=None, assignment=None).open()

    def show_questions(
        self, summaries: tuple[ThreadSummary, ...], answers: tuple[PublishedAnswer, ...]
    ) -> None:
        """Fill both tabs and update their unread counts."""
        self.threads.set_rows(summaries)
        self.answers.set_rows(answers)
        for table, empty, rows in (
            (self.threads, self._no_questions, summaries),
            (self.answers, self._no_answers, answers),
        ):
            table.setVisible(bool(rows))
            empty.setVisible(not rows)
        unread = sum(summary.unread for summary in summaries)
        new = sum(answer.new for answer in answers)
        for index, (title, count) in enumerate(((_("My messages"), unread), (_("Class answers"), new))):
            self.tabs.setTabText(index, f"{title} ({count})" if count else title)
        if self._requested is not None:
            requested = self._requested
            self._requested = None
            is_class_answer = any(answer.answer == requested for answer in answers)
            self.tabs.setCurrentIndex(int(is_class_answer))
            (self.answers if is_class_answer else self.threads).select(requested)
            return
        current = self.threads.selected_row() if self.tabs.currentIndex() == 0 else None
        if current is not None:
            self._on_question(current)

    def _on_tab(self) -> None:
        if self.tabs.currentIndex() == 0:
            self._on_question(self.threads.selected_row())
        else:
            self._on_answer(self.answers.selected_row())

    def _on_question(self, summary: ThreadSummary | None) -> None:
        if summary is None:
            self.show_placeholder()
        elif self.tabs.currentIndex() == 0:
            self.open_question(summary)

    def show_thread(self, thread: MessageThread) -> None:
        """Show a thread and mark its posts as read."""
        super().show_thread(thread)
        for item in api.unread_items(thread):
            self.context.run_in_background(api.mark_read(self.session, item=item))

    def _on_answer(self, answer: PublishedAnswer | None) -> None:
        if answer is None:
            self.show_placeholder()
        elif self.tabs.currentIndex() == 1:
            self._no_selection.hide()
            self.reply.clear_thread()
            self.save.hide()
            self.thread_view.show()
            self.thread_view.show_answer(answer)
            if answer.new:
                self.context.run_in_background(api.mark_read(self.session, item=answer.answer))

    def export_file_name(self, summary: ThreadSummary) -> str:
        if summary.is_from_staff:
            return f"{format_title(summary, staff=False)}.pdf"
        return _("Question about {about}.pdf").format(about=format_topic(summary))


def _describe_thread(summary: ThreadSummary, zone: str) -> str:
    """Return the start of a thread and, on a second line, its sender and the time of its last message."""
    text = " ".join(replace_tex(summary.text or summary.error).split())
    sender = summary.sender_name or _("You")
    return f"{text}\n{sender}  ·  {format_time_ago(summary.last_timestamp, zone, now_ms())}"

"""A question with its replies, the pages they cite, what was asked of the tutor; and the list beside it."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from PySide6.QtWidgets import QFrame, QWidget

from lms_desktop.client.courses.sources import Source
from lms_desktop.client.errors import BadInput
from lms_desktop.client.questions import questions as api
from lms_desktop.client.questions.questions import Post, PublishedAnswer, QuestionCard, Thread
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.questions import QuestionState
from lms_desktop.translation import N_, _
from lms_desktop.views.questions.exchange import Acts, ExchangeCard, source_card
from lms_desktop.views.questions.reply import ReplyForm
from lms_desktop.views.reading.cited import Beside, CitedPanel
from lms_desktop.views.reading.file_actions import FileActions
from lms_desktop.views.screen.page import Context, Page
from lms_desktop.views.screen.talk import of_exchange
from lms_desktop.views.widgets.formats import now_ms, when
from lms_desktop.views.widgets.widgets import (
    Banner,
    Elided,
    EmptyState,
    Item,
    Scroll,
    boxed,
    button,
    clear,
    column,
    label,
    pill,
    relabel,
    restyle,
    row,
)

STATES = {
    QuestionState.UNANSWERED: (N_("Unanswered"), "warning"),
    QuestionState.ANSWERED: (N_("Answered"), "success"),
    QuestionState.SETTLED: (N_("No reply needed"), ""),
}


def state_words(state: QuestionState) -> tuple[str, str]:
    """Return how a question stands: words and tone."""
    text, tone = STATES[state]
    return _(text), tone


def about(card: QuestionCard | PublishedAnswer) -> str:
    """Return what a question is about: its course, and its assignment if it is on one."""
    return f"{card.course_title}  ·  {card.assignment_title}" if card.assignment_title else card.course_title


def pages_box(name: str, pages: tuple[Source, ...], open_source: Callable[[Source], Any]) -> list[QWidget]:
    """Return the cited pages as cards that open them."""
    return [
        source_card(f"{name}.page.{number}", page, 0, lambda page=page: open_source(page))
        for number, page in enumerate(pages, 1)
    ]


def post_card(
    name: str,
    post: Post,
    zone: str,
    me: int,
    open_source: Callable[[Source], Any],
    *,
    staff: bool,
    take_back: Callable[[Post], Any] | None,
) -> QFrame:
    """Return one contribution as its asker reads it, or as those who teach do; with `take_back`, where it is
    given, for what the whole class can read."""
    mine = post.author == me
    pills = [pill(_("Instructor"), "accent")] if post.staff and not mine else []
    pills += [pill(_("To the whole class"), "success")] if post.to_class else []
    if post.unread:
        pills.append(pill(_("Not read yet")) if staff else pill(_("New"), "accent"))
    back: list[Item] = []
    if take_back is not None and post.to_class:
        text, spoken = _("Take it &back"), _("Take this answer back from the class")
        press = button(
            text, f"{name}.take_back", kind="link", accessible=spoken, on_click=lambda: take_back(post)
        )
        back.append(row(press, None))
    frame = QFrame()
    frame.setProperty("role", "asked" if not post.staff else "card")
    frame.setLayout(
        column(
            row(
                Elided(_("You") if mine else post.name, "strong"),
                *pills,
                label(when(post.when_ms, zone, now_ms()), "small"),
                stretch=0,
            ),
            *([Banner(post.problem, "danger")] if post.problem else []),
            *([label(post.text, wrap=True, selectable=True)] if post.text else []),
            *pages_box(name, post.pages, open_source),
            *back,
            gap=6,
            margins=(14, 10, 14, 12),
        )
    )
    return frame


class ThreadView(Scroll):
    """Reads a thread, or a class answer; what is written under it is not part of it. Those who teach read it
    with `take_back`, which the staff of the whole course can do with what was answered to the class."""

    def __init__(
        self,
        area: str,
        zone: str,
        me: int,
        open_source: Callable[[Source], Any],
        take_back: Callable[[Post], Any] | None = None,
    ) -> None:
        super().__init__(gap=12, padding=4)
        self._area = area
        self._zone = zone
        self._me = me
        self._take_back = take_back
        self._open_source = open_source
        self.shown: Thread | PublishedAnswer | None = None
        self._title = label("", "section", wrap=True)
        self._title.setMinimumWidth(1)  # a name may be one long word
        self._state = pill()
        self._facts = label("", "small", wrap=True)
        self._posts = column(gap=10)
        self._toggle = button("", f"{area}.conversation", symbol="tutor", on_click=self._toggle_talk)
        self._talk = column(gap=20)
        self._talk_box = boxed(self._talk)
        self._talk_box.hide()
        for item in (row(self._title, self._state, gap=10, stretch=0),):
            self.body.addLayout(item)
        self.body.addWidget(self._facts)
        self.body.addLayout(row(self._toggle, None))
        self.body.addWidget(self._talk_box)
        self.body.addLayout(self._posts)
        self.body.addStretch(1)

    def show_thread(self, thread: Thread) -> None:
        """Show a question."""
        card = thread.card
        if thread == self.shown:
            return
        before = self.shown.posts if isinstance(self.shown, Thread) else ()
        same = isinstance(self.shown, Thread) and self.shown.card.question == card.question
        self.shown = thread
        self._title.setText(
            _("{name} asks").format(name=card.name) if self._take_back else _("Your question")
        )
        text, tone = state_words(card.state)
        self._state.setText(text)
        restyle(self._state, tone=tone)
        self._state.show()
        waits = card.state is QuestionState.UNANSWERED and card.age
        facts = _("{about}  ·  waiting for {age}") if waits else "{about}"
        self._facts.setText(facts.format(about=about(card), age=card.age))
        cards = self._fill_posts(thread.posts, self._take_back if thread.is_staff else None)
        clear(self._talk)
        for number, exchange in enumerate(thread.conversation, 1):
            talk = ExchangeCard(
                f"{self._area}.exchange.{number}",
                Acts(self._open_source),
                self._zone,
                by=self._take_back is not None,
            )
            talk.show_state(of_exchange(exchange))
            self._talk.addWidget(talk)
        self._talk_box.setVisible(same and self._talk_box.isVisible())
        self._toggle.setVisible(bool(thread.conversation))
        self._name_toggle()
        if not same:
            self.verticalScrollBar().setValue(0)
        if not same or self.holds or len(cards) > len(before):
            self.hold(cards[-1] if len(cards) > 1 else None)  # the newest reply: what one came for

    def _fill_posts(
        self, posts: tuple[Post, ...], take_back: Callable[[Post], Any] | None = None
    ) -> list[QFrame]:
        clear(self._posts)
        cards = []
        for number, post in enumerate(posts, 1):
            name = f"{self._area}.post.{number}"
            card = post_card(
                name,
                post,
                self._zone,
                self._me,
                self._open_source,
                staff=self._take_back is not None,
                take_back=take_back,
            )
            cards.append(card)
            self._posts.addWidget(card)
        return cards

    def show_answer(self, answer: PublishedAnswer) -> None:
        """Show an answer to the class."""
        self.shown = answer
        self._title.setText(answer.title)
        self._state.hide()
        self._facts.setText(_("{about}  ·  answered for the class").format(about=about(answer)))
        self._toggle.hide()
        self._talk_box.hide()
        clear(self._talk)
        post = Post(None, 0, answer.name, True, answer.stamp, answer.text, answer.sources, unread=answer.new)
        self._fill_posts((post,))
        self.hold(None)
        self.verticalScrollBar().setValue(0)

    def _toggle_talk(self) -> None:
        self.hold(None)
        self._talk_box.setVisible(not self._talk_box.isVisible())
        self._name_toggle()

    def _name_toggle(self) -> None:
        count = self._talk.count()
        relabel(
            self._toggle,
            (
                _("Show the conversation with the tutor ({count})")
                if self._talk_box.isHidden()
                else _("Hide the conversation with the tutor ({count})")
            ).format(count=count),
        )


READ_WIDTH = 760  # of a thread, at most: the list has what is left


class ThreadPage(Page):
    """A screen of questions. Subclasses make the list, and lay it out with `beside`."""

    shows = Changes.QUESTIONS | Changes.COURSES

    def __init__(self, context: Context, name: str, nothing: EmptyState, *, staff: bool) -> None:
        super().__init__(context)
        self._name = name
        self._nothing = nothing
        me = context.session.person.number
        self.cited = CitedPanel(name, context.session, self.tasks)
        self.thread_view = ThreadView(
            f"{name}.thread", context.zone, me, self._open_source, self._take_back if staff else None
        )
        self.reply = ReplyForm(name, context, self.tasks, self.refresh, staff=staff)
        files = FileActions(self, context, self.tasks)
        self.save = files.menu(name, self._file_title, self._pdf, _("Save or print this question"))

    def beside(self, left: QWidget, widths: tuple[int, int], least: tuple[int, int]) -> Beside:
        """Lay out the list and the thread, so wide at first and at least, in pixels."""
        right = boxed(column(self._nothing, self.thread_view, self.reply, gap=6, stretch=1))
        self._split = Beside(f"{self._name}.split", left, right, cited=self.cited, gives_way=left)
        self._split.setSizes([*widths, 0])
        left.setMinimumWidth(least[0])
        right.setMinimumWidth(least[1])
        right.setMaximumWidth(READ_WIDTH)
        return self._split

    def show_nothing(self) -> None:
        """No question is chosen."""
        self.thread_view.hide()
        self.reply.put_away()
        self.save.hide()
        self._nothing.show()

    def open_question(self, card: QuestionCard) -> None:
        """Ask for a question's thread, and show it."""
        self.tasks.start(self._open(card), key="open")

    async def _open(self, card: QuestionCard) -> None:
        self.show_thread(await api.thread(self.session, question=card.question))

    def show_thread(self, thread: Thread) -> None:
        """Show a question, and the form to go on with it."""
        self._nothing.hide()
        self.thread_view.show()
        self.save.show()
        self.thread_view.show_thread(thread)
        self.reply.show_for(thread)

    def file_title(self, card: QuestionCard) -> str:
        """The name of the file that a question is saved in."""
        raise NotImplementedError

    def _take_back(self, post: Post) -> None:
        """Take an answer back from the class."""

        async def work() -> None:
            assert post.post is not None
            await api.withdraw_answer(self.session, answer=post.post)
            self.messages.success(_("The answer is taken back: nobody in the class sees it any more"))
            self.refresh()

        self.tasks.start(work(), key="withdraw")

    def _open_source(self, source: Source) -> None:
        """Open a cited page beside what cites it."""
        self._split.open_source(source)

    def _file_title(self) -> str:
        shown = self.thread_view.shown
        return self.file_title(shown.card) if isinstance(shown, Thread) else self._name

    async def _pdf(self) -> bytes:
        shown = self.thread_view.shown
        if not isinstance(shown, Thread):
            raise BadInput(_("No question is chosen."))
        return await api.thread_pdf(self.session, question=shown.card.question)

    def close_page(self) -> None:
        """End the screen's work."""
        super().close_page()
        self.cited.forget()

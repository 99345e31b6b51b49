"""Handing a question over to the instructor: what it says, what goes with it, and who can read it."""

from __future__ import annotations

from PySide6.QtWidgets import QCheckBox, QPlainTextEdit, QWidget

from lms_desktop.client.courses.sources import Source
from lms_desktop.client.errors import BadInput
from lms_desktop.client.questions import questions as api
from lms_desktop.client.questions.conversations import Conversation
from lms_desktop.school import limits
from lms_desktop.translation import _, ngettext, whole
from lms_desktop.views.screen.kept import KeptForm
from lms_desktop.views.screen.page import Context, Place
from lms_desktop.views.widgets.dialogs import Dialog, field
from lms_desktop.views.widgets.messages import Action
from lms_desktop.views.widgets.widgets import Banner, label, named

MOST = limits.POST


def cited(conversation: Conversation | None, also: tuple[Source, ...] = ()) -> tuple[Source, ...]:
    """Return the pages that a conversation quoted, each passage once, the newest first."""
    exchanges = reversed(conversation.exchanges) if conversation is not None else ()
    found = dict.fromkeys([*also, *(source for exchange in exchanges for source in exchange.sources)])
    return tuple(found)[: limits.CITATIONS]


class AskInstructorDialog(Dialog):
    """Sends a question to the staff of a course."""

    def __init__(
        self,
        parent: QWidget,
        context: Context,
        *,
        course: int,
        assignment: int | None,
        question: str = "",
        conversation: Conversation | None = None,
        pages: tuple[Source, ...] = (),
    ) -> None:
        super().__init__(
            parent,
            "ask_instructor",
            _("Ask the instructor"),
            _("&Send to the instructor"),
            context.messages,
            care="seen",
            width=600,
        )
        self._context = context
        self._about = (course, assignment)
        self._conversation = conversation
        self._pages = cited(conversation, pages)
        name = "ask_instructor"
        self.text = named(QPlainTextEdit(question), f"{name}.text", _("Your question"))
        self.text.setTabChangesFocus(True)
        self.text.setFixedHeight(130)
        self._left = label("", "small")
        self.text.textChanged.connect(self._count)
        asked = len(conversation.exchanges) if conversation is not None else 0
        along = ngettext(
            "Point to my &conversation with the tutor ({n} question)",
            "Point to my &conversation with the tutor ({n} questions)",
            asked,
        ).format(n=asked)
        self.along = named(
            QCheckBox(along),
            f"{name}.conversation",
            along.replace("&", ""),
        )
        self.along.setChecked(asked > 0)
        self.along.setVisible(asked > 0)
        self.anyway = label(
            _("Your teachers can read that conversation with or without this."), "small", wrap=True
        )
        self.anyway.setVisible(asked > 0)
        places = "; ".join(dict.fromkeys(source.place for source in self._pages))
        self.with_pages = named(
            QCheckBox(_("Send the cited &pages along")),
            f"{name}.pages",
            _("Send the cited pages along: {places}").format(places=places),
        )
        self.with_pages.setChecked(bool(self._pages))
        self.with_pages.setVisible(bool(self._pages))
        self._places = label(places, "small", wrap=True)
        self._places.setVisible(bool(self._pages))
        who = Banner(
            _(
                "Only you and those who teach this course can read it: it is sealed to you and them. "
                "An answer to the whole class never shows your name."
            ),
            "accent",
        )
        self.add(
            field(_("&Question"), self.text),
            self._left,
            self.along,
            self.anyway,
            self.with_pages,
            self._places,
            who,
        )
        KeptForm(self, context, f"{course}/{assignment or 0}/{question}")
        self.work = self._send
        self._count()

    def _count(self) -> None:
        length = len(self.text.toPlainText().strip())
        self._left.setText(_("{length} of {MOST} characters").format(length=whole(length), MOST=whole(MOST)))
        self.main.setEnabled(0 < length <= MOST)

    async def _send(self) -> None:
        text = self.text.toPlainText().strip()
        if not text:
            raise BadInput(_("Write your question first."))
        course, assignment = self._about
        along = self._conversation is not None and self.along.isChecked()
        sent = await api.ask_instructor(
            self._context.session,
            course=course,
            assignment=assignment,
            text=text,
            conversation=self._conversation.begun.conversation if along else None,
            pages=self._pages if self.with_pages.isChecked() else (),
        )
        told = (
            _("Your question is kept here and goes to your instructor by itself")
            if sent.waiting
            else _("Your question is with your instructor")
        )
        action = Action(
            _("Show my questions"), lambda: self._context.go(Place("questions", 0, _("Questions")))
        )
        self.messages.success(told, action=action)

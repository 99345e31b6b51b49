"""The dialog in which staff review questions that the tutor generates from a material."""

from itertools import count

from PySide6.QtWidgets import QWidget

from lms_desktop.assessment.items import QuizItem
from lms_desktop.client.courses.sources import list_documents
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.tutor.question_generation import (
    DRAFTS_PER_DOCUMENT,
    GeneratedQuestion,
    generate_questions,
)
from lms_desktop.i18n import _
from lms_desktop.school.tutor.tutor import DocumentKind
from lms_desktop.views.quizzes.bank.browser import notify_saved
from lms_desktop.views.quizzes.items.item_dialog import ItemDialog
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.viewer.rich_text_label import RichTextLabel
from lms_desktop.views.widgets.common import Card, ScrollPage, button, hbox, label, relabel, vbox
from lms_desktop.views.widgets.dialogs import Dialog, form_field
from lms_desktop.views.widgets.fields import DropDown


class GenerateQuestionsDialog(Dialog):
    """Lists questions as they arrive. One enters the bank only by being saved in the question editor."""

    def __init__(self, parent: QWidget, context: PageContext, bank: ItemBank) -> None:
        super().__init__(
            parent,
            "generate_questions",
            _("Draft questions with AI"),
            _("Draft questions"),
            context.messages,
            width=760,
        )
        relabel(self.cancel_button, _("Close"))
        self._context = context
        self._bank = bank
        self._numbers = count(1)
        self.material = DropDown("generate_questions.material", _("Material"))
        self._progress = label("", "muted", wrap=True)
        self._stop = button(
            _("Stop"), "generate_questions.stop", icon_name="stop", on_click=self.tasks.cancel
        )
        self._stop.hide()
        self._cards = vbox(gap=8)
        questions = ScrollPage(self._cards, None, padding=0)
        questions.setMinimumHeight(320)
        hint = _("Drafts are often wrong. Check each one against its passage before you save it to the bank.")
        self.add(
            form_field(_("Material"), self.material, hint),
            hbox(self._progress, self._stop, stretch=0),
            questions,
        )
        self.tasks.start(self._load(), busy=self.submit_button, on_error=self.show_error)

    async def _load(self) -> None:
        for document in await list_documents(self._context.session, course=self._bank.course):
            if document.kind is DocumentKind.MATERIAL:
                self.material.addItem(
                    " / ".join(filter(None, (document.section, document.title))), document.document
                )

    def submit(self) -> None:
        """Draft questions from the chosen material. The dialog stays open."""
        self.error_banner.set_message("")
        self.tasks.start(self._draft(), key="draft", busy=self.submit_button, on_error=self.show_error)

    async def _draft(self) -> None:
        if (material := self.material.currentData()) is None:
            raise InvalidInputError(
                _("This course has no materials."), hint=_("Publish a page or a file first.")
            )
        tried = usable = 0
        progress = _("Drafting: {done} of up to {total}")
        self._progress.setText(progress.format(done=0, total=DRAFTS_PER_DOCUMENT))
        self._stop.show()
        try:
            async for question in generate_questions(
                self._context.session, course=self._bank.course, material=material
            ):
                tried += 1
                self._progress.setText(progress.format(done=tried, total=DRAFTS_PER_DOCUMENT))
                if question is not None:
                    usable += 1
                    self.add_draft(question)
        finally:
            self._stop.hide()
            self._progress.clear()
        if not usable:
            raise InvalidInputError(
                _("The language model wrote no usable question."),
                hint=_("Try another material, or ask your administrator for a larger model."),
            )

    def add_draft(self, draft: GeneratedQuestion) -> None:
        """Show a question with its citation."""
        name = f"generate_questions.{next(self._numbers)}"
        source = draft.source
        card = Card(
            label(draft.item.title, "strong", wrap=True),
            RichTextLabel(f"{name}.quote", source.location, source.quote),
            gap=6,
        )

        async def save(item: QuizItem) -> None:
            _ids, result = await self._bank.add([item])
            notify_saved(self._context, result, _("Question saved"))
            card.hide()

        def review() -> None:
            autosave = f"{self._bank.course}/{source.document}/{draft.item.title}"
            ItemDialog(
                self,
                self._context,
                self._bank.course,
                draft.item,
                autosave,
                save,
                self._bank.categories,
                locale=self._bank.locale,
            ).open()

        card.body.addLayout(
            hbox(
                label(source.location, "small", wrap=True),
                button(_("Discard"), f"{name}.discard", on_click=card.hide),
                button(_("Review ..."), f"{name}.review", on_click=review),
                stretch=0,
            )
        )
        self._cards.addWidget(card)

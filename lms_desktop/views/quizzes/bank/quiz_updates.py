"""Offers to bring an edit of a question in the bank to the quizzes that have a copy of it."""

from collections.abc import Sequence

from PySide6.QtWidgets import QCheckBox, QWidget

from lms_desktop.assessment.items import QuizItem
from lms_desktop.client.coursework.corrections.parts import ItemPart
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.gradebook.quiz_changes import preview_rescoring
from lms_desktop.client.grading.quizzes.quiz_scoring import QuizScorer
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_copies import (
    OutdatedQuiz,
    QuestionCopyState,
    find_outdated_quizzes,
    reschedule_quiz,
)
from lms_desktop.client.quizzes.publishing import replace_answer_key
from lms_desktop.i18n import N_, _
from lms_desktop.views.corrections import offering_corrections
from lms_desktop.views.grade_changes.preview import confirm_changes
from lms_desktop.views.screen.page import PageContext
from lms_desktop.views.widgets.common import Banner, escape_mnemonics, label
from lms_desktop.views.widgets.dialogs import Dialog, check_box

_REASONS = {
    QuestionCopyState.ASKED_DIFFERENTLY: N_(
        "“{title}” is published, so it keeps the question as it was asked. Correct its key or withdraw the "
        "question on its Questions tab."
    ),
    QuestionCopyState.UNREADABLE: N_(
        "“{title}” is not available on this computer, so its questions were not compared."
    ),
}


def offer_quiz_updates(context: PageContext, bank: ItemBank, question_id: int, before: QuizItem) -> None:
    """Look for outdated quizzes in the background, and ask about any. Call it after saving the question."""

    async def offer() -> None:
        await bank.load()
        if quizzes := await find_outdated_quizzes(bank, question_id, before):
            context.deferred_dialogs.run_when_present(
                lambda shell: QuizUpdateDialog(shell, context, bank, question_id, quizzes).open()
            )

    context.run_in_background(offer())


class QuizUpdateDialog(Dialog):
    """Schedules quizzes again with an edited question, and corrects the key of published ones."""

    def __init__(
        self,
        parent: QWidget,
        context: PageContext,
        bank: ItemBank,
        question_id: int,
        quizzes: Sequence[OutdatedQuiz],
    ) -> None:
        title = _("Update the quizzes that use this question?")
        super().__init__(parent, "quiz_updates", title, _("Update"), context.messages, width=560)
        self._context = context
        self._bank = bank
        self._question_id = question_id
        self._item = bank.items[question_id]
        self._boxes: list[tuple[OutdatedQuiz, QCheckBox]] = []
        self.add(label(self._item.title, "strong", wrap=True))
        for outdated in quizzes:
            if outdated.state in _REASONS:
                self.add(Banner(_(_REASONS[outdated.state]).format(title=outdated.quiz.title), "warning"))
                continue
            box = check_box(f"quiz_updates.{outdated.quiz.plan_id}", escape_mnemonics(_describe(outdated)))
            box.setChecked(outdated.was_same)
            self._boxes.append((outdated, box))
            self.add(box)
        if self._boxes:
            self.cancel_button.setText(_("Keep the old question"))
            self.on_submit = self._update
        else:
            self.set_title(_("The question was changed only in the bank"))
            self.submit_button.setText(_("Close"))
            self.cancel_button.hide()

    async def _update(self) -> None:
        for outdated, box in self._boxes:
            if not (box.isChecked() and box.isEnabled()):
                continue
            if outdated.state is QuestionCopyState.SCHEDULED:
                for note in await reschedule_quiz(self._bank, outdated.quiz.plan_id):
                    self.messages.warning(note)
            elif not await self._correct_key(outdated.quiz.record):
                self.messages.pending()
                box.setEnabled(False)
                continue
            box.setEnabled(False)  # If a later quiz fails, another try leaves this one alone.
            self.messages.success(_("“{title}” has the edited question").format(title=outdated.quiz.title))

    async def _correct_key(self, assignment_id: int) -> bool:
        """Regrade a published quiz after a preview. Return False if that has to wait for other computers."""
        session = self._context.session
        scorer = QuizScorer(session, assignment_id)
        results = await scorer.load()
        quiz = results.quiz
        key = results.key.corrected_from_bank(self._question_id, self._item)
        if key is None:
            raise InvalidInputError(_(_REASONS[QuestionCopyState.ASKED_DIFFERENTLY]).format(title=quiz.title))
        note = _(
            "Points that you entered by hand are kept. Students see the new grades when you release them."
        )
        preview = await preview_rescoring(session, results, results.with_key(key))
        await confirm_changes(self, self._context, preview, note=note)
        async with offering_corrections(self._context, quiz.course, assignment_id, [ItemPart.QUESTIONS]):
            sent = await replace_answer_key(session, quiz, results.question_set, key)
            await scorer.accept_new_scores(results)
        return not sent.is_pending and await scorer.score()


def _describe(outdated: OutdatedQuiz) -> str:
    if outdated.state is QuestionCopyState.SCHEDULED:
        text = _("{title} (scheduled)")
    elif outdated.was_same:
        text = _("{title} (published; will be regraded)")
    else:
        text = _("{title} (published with a key of its own)")
    return text.format(title=outdated.quiz.title)

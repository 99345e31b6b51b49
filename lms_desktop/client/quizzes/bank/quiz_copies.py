"""Finds the scheduled and published quizzes that still have the old version of an edited question."""

from dataclasses import dataclass
from enum import Enum, auto

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.quiz import QuizKey, as_bank_item
from lms_desktop.client.courses.plan import PlanItem, load_plan
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError, NodeRequestError
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft
from lms_desktop.client.quizzes.bank.shared_questions import SharedQuestions, SharingReview, load_stored_key
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import list_assignments
from lms_desktop.school.courses.plan_items import ItemKind


class QuestionCopyState(Enum):
    """What can be done about a quiz's copy of a question."""

    SCHEDULED = auto()
    PUBLISHED = auto()
    """Its key and feedback can be corrected."""
    ASKED_DIFFERENTLY = auto()
    """It is published, and the edit changes what students are asked."""
    UNREADABLE = auto()


@dataclass(frozen=True, slots=True)
class OutdatedQuiz:
    """A quiz whose copy of a question differs from the bank's.

    Attributes:
        was_same: The two were equal before the edit. Otherwise someone may have wanted them to differ.
    """

    quiz: PlanItem
    state: QuestionCopyState
    was_same: bool = False


async def find_outdated_quizzes(bank: ItemBank, question_id: int, before: QuizItem) -> list[OutdatedQuiz]:
    """Return the quizzes that lack an edit of a question, except archived ones. `bank` must be loaded."""
    after = bank.items.get(question_id)
    if after is None or as_bank_item(before, after) == after:
        return []
    assignments = await bank.session.query(list_assignments, bank.course)
    active_ids = {row.assignment for row in assignments if not row.archived}
    outdated = []
    for quiz in (await load_plan(bank.session, bank.course)).items:
        is_scheduled = quiz.scheduled_at is not None
        if quiz.kind is not ItemKind.QUIZ or not (is_scheduled or quiz.record in active_ids):
            continue
        try:
            key = await load_stored_key(bank, quiz)
        except CannotDecryptError, NodeRequestError:
            outdated.append(OutdatedQuiz(quiz, QuestionCopyState.UNREADABLE))
            continue
        if key is None or question_id not in key.sources:
            continue
        copy = key.items[key.sources.index(question_id)]
        if as_bank_item(copy, after) == after:
            continue
        if is_scheduled:
            outdated.append(OutdatedQuiz(quiz, QuestionCopyState.SCHEDULED, was_same=True))
        elif key.corrected_from_bank(question_id, after) is None:
            outdated.append(OutdatedQuiz(quiz, QuestionCopyState.ASKED_DIFFERENTLY))
        else:
            was_same = as_bank_item(copy, before) == before
            outdated.append(OutdatedQuiz(quiz, QuestionCopyState.PUBLISHED, was_same))
    return outdated


@dataclass
class _EarlierReview(SharingReview):
    """Does not undo the author's decision to share the questions that a quiz already has."""

    key: QuizKey | None = None

    async def should_protect(self, shared: list[SharedQuestions]) -> bool:
        decided = set(self.key.sources if self.key else ())
        if all(each.questions.keys() <= decided for each in shared):
            return False
        return await super().should_protect(shared)


async def reschedule_quiz(bank: ItemBank, plan_id: int) -> list[str]:
    """Give a scheduled quiz the bank's current questions, and return notes for its author.

    Raises like `publish_quiz_draft`, or `InvalidInputError` if it is no longer scheduled.
    """
    quiz = (await load_plan(bank.session, bank.course)).find(plan_id)
    if quiz is None or quiz.quiz_draft is None or quiz.scheduled_at is None:
        raise InvalidInputError(
            _("This quiz is no longer scheduled."), hint=_("If it has been published, correct its key there.")
        )
    review = _EarlierReview(key=await load_stored_key(bank, quiz))
    draft = quiz.quiz_draft.content
    await publish_quiz_draft(bank, plan_id, draft, publish_at=quiz.scheduled_at, review=review)
    return review.notes

"""Keep a question that was typed in a lesson, by adding it to the bank and to a draft quiz."""

from msgspec.structs import replace

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.quiz import MAX_QUESTIONS, FixedQuestion, QuizPlan, QuizSettings
from lms_desktop.client.courses.plan import PlanItem, load_plan
from lms_desktop.client.errors import InvalidInputError, as_input_error
from lms_desktop.client.lessons.steps import load_images
from lms_desktop.client.lessons.totals import PollResult
from lms_desktop.client.quizzes.bank.bank import ItemBank, random_id
from lms_desktop.client.quizzes.bank.quiz_drafts import save_quiz_draft
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.quizzes.bank import QuizDraft


def can_keep(result: PollResult) -> bool:
    """Return whether a poll makes a question for a quiz: it was written down in full, and has a key."""
    poll = result.poll
    return result.key is not None and bool(poll.content.prompt.text) and all(poll.field.options)


async def list_open_drafts(session: Session, course: int) -> list[PlanItem]:
    """Return the draft quizzes that can take a question. A change would cancel a scheduled one."""
    plan = await load_plan(session, course)
    return [
        item
        for item in plan.items
        if item.quiz_draft is not None and not item.record and item.scheduled_at is None and not item.archived
    ]


async def add_to_quiz(bank: ItemBank, result: PollResult, plan_id: int | None) -> tuple[str, WriteResult]:
    """Add a poll that `can_keep` to one of `list_open_drafts` or a new practice quiz, and return its title.

    Raises:
        InvalidInputError: The quiz is no longer a draft, is full, or already has the question.
    """
    draft = QuizDraft(_("Questions from lessons"), plan=QuizPlan(settings=QuizSettings(practice=True)))
    if plan_id is not None:
        draft = await _load_draft(bank, plan_id)
    if len(draft.plan.entries) >= MAX_QUESTIONS:
        raise InvalidInputError(_("A quiz needs 1 to {limit} questions").format(limit=MAX_QUESTIONS))
    question = await _add_to_bank(bank, result)
    if any(isinstance(entry, FixedQuestion) and entry.item == question for entry in draft.plan.entries):
        raise InvalidInputError(_("“{title}” already has this question.").format(title=draft.title))
    plan = replace(draft.plan, entries=(*draft.plan.entries, FixedQuestion(question)))
    return draft.title, await save_quiz_draft(bank, plan_id or random_id(), replace(draft, plan=plan))


async def _load_draft(bank: ItemBank, plan_id: int) -> QuizDraft:
    for item in await list_open_drafts(bank.session, bank.course):
        if item.plan_id == plan_id and item.quiz_draft is not None:
            return item.quiz_draft.content
    raise InvalidInputError(_("That quiz is no longer a draft."), hint=_("Choose another quiz."))


async def _add_to_bank(bank: ItemBank, result: PollResult) -> int:
    """Return the question's ID. It is already there if it came from the bank, or was kept before."""
    assert result.key is not None
    text = result.poll.content.prompt.text
    await bank.load()
    for question, item in bank.items.items():
        if item.with_attribution_in_text().text == text and result.key.ordered_like(item.body) == item.body:
            return question
    item = QuizItem(text, result.key, images=await load_images(bank.session, result.poll))
    with as_input_error():
        item.validate()
    (question,), _sent = await bank.add([item])
    return question

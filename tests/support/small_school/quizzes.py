"""Published quizzes, one of them with results."""

from collections.abc import Sequence

from lms_desktop.assessment.prompts import Response
from lms_desktop.assessment.quiz import MAX_ATTEMPTS, FixedQuestion, QuizPlan, QuizSettings
from lms_desktop.client.quizzes.attempt import start_attempt
from lms_desktop.client.quizzes.bank.bank import ItemBank, random_id
from lms_desktop.client.quizzes.bank.quiz_drafts import build_key, publish_quiz_draft
from lms_desktop.client.session import Session
from lms_desktop.client.submissions.submit import wait_for_submission
from lms_desktop.demo.content.guided_practice import PROBLEMS
from lms_desktop.protocol.local import ItemState
from lms_desktop.school.quizzes.bank import QuizDraft
from tests.support.quizzes.practice import KeepSharedQuestions

ESSAYS = (
    "When you search the same list many times. You pay for sorting once, and every later search is fast.",
    "When the list is long.",
)


async def seed_quizzes(
    instructor: Session, students: Sequence[Session], course: int, due: int
) -> tuple[int, int]:
    """Publish an exam, a quiz that two `students` take and two practice quizzes. Return the first two IDs."""
    bank = ItemBank(instructor, course)
    await bank.load()
    published = []
    for title, settings in (
        ("Exam: searching and sorting", QuizSettings(minutes=20, exam_mode=True, shuffle_questions=True)),
        ("Quiz: check your understanding", QuizSettings(minutes=15)),
        ("Practice: searching and sorting", QuizSettings(practice=True, attempts=MAX_ATTEMPTS)),
    ):
        plan = QuizPlan(tuple(map(FixedQuestion, bank.items)), settings)
        key = await build_key(bank, plan)
        draft = QuizDraft(title, "Answer all questions on your own.", due, plan)
        published.append(await publish_quiz_draft(bank, random_id(), draft, review=KeepSharedQuestions()))
    exam, quiz, _practice = published
    await _publish_guided_practice(bank, due)
    for mistakes, (student, essay) in enumerate(zip(students, ESSAYS, strict=True), 1):
        attempt = await start_attempt(student, quiz)
        for position, prompt in enumerate(attempt.prompts):
            values = key.items[prompt.item].body.solution() or (essay,)
            if position in (2, 0)[:mistakes] and prompt.kind != "essay":
                values = ("0" if values[0] == "1" else "1", *values[1:])
            attempt.answer(Response(prompt.item, values))
        await wait_for_submission(student, item=await attempt.submit(), until=ItemState.ACCEPTED)
    return exam, quiz


async def _publish_guided_practice(bank: ItemBank, due: int) -> None:
    ids, _result = await bank.add(PROBLEMS)
    plan = QuizPlan(tuple(map(FixedQuestion, ids)), QuizSettings(practice=True, attempts=MAX_ATTEMPTS))
    text = "If you are stuck, check your answer anyway. Hints will take you through the problem."
    await publish_quiz_draft(bank, random_id(), QuizDraft("Guided practice: counting steps", text, due, plan))

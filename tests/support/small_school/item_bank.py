"""The first course's question bank and quiz draft."""

from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings, RandomDraw
from lms_desktop.client.quizzes.bank.bank import ItemBank, random_id
from lms_desktop.client.quizzes.bank.import_export import read_question_file
from lms_desktop.client.quizzes.bank.quiz_drafts import save_quiz_draft
from lms_desktop.client.session import Session
from lms_desktop.resources import resource
from lms_desktop.school.quizzes.bank import QuizDraft


async def seed_item_bank(instructor: Session, course: int, due: int) -> None:
    bank = ItemBank(instructor, course)
    rows = await read_question_file(resource("courses", "questions.gift"), ())
    ids, _result = await bank.add([row.item for row in rows if row.item])
    plan = QuizPlan((*map(FixedQuestion, ids[:4]), RandomDraw("Sorting", 2)), QuizSettings(minutes=15))
    await save_quiz_draft(
        bank, random_id(), QuizDraft("Unit test: searching and sorting", due=due, plan=plan)
    )

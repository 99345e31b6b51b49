"""Ask and answer polls without a window."""

from lms_desktop.assessment.items import QuizItem, item_image
from lms_desktop.assessment.quiz import FixedQuestion, QuizPlan, QuizSettings
from lms_desktop.client.lessons.own_answer import OwnPollAnswer
from lms_desktop.client.lessons.questions import choice_key
from lms_desktop.client.lessons.rounds import RoundPlan, RoundPlayer, list_round_quizzes, plan_round
from lms_desktop.client.lessons.steps import Poll, load_own_step
from lms_desktop.client.lessons.teaching import PollCounter
from lms_desktop.client.quizzes.bank.bank import ItemBank, random_id
from lms_desktop.client.quizzes.bank.quiz_drafts import save_quiz_draft
from lms_desktop.client.session import Session
from lms_desktop.school.quizzes.bank import QuizDraft
from tests.support.files.images import png
from tests.support.polling import eventually


def illustrated_question() -> QuizItem:
    """Return a question with a picture, whose key is the option "Square"."""
    image = item_image(png(), ".png")
    body = choice_key(("Circle", "Square", "Star"), 1)
    return QuizItem(f"Which shape is this?\n\n![A shape]({image.name})", body, images=(image,))


def numbered_questions(count: int) -> list[QuizItem]:
    """Return "Question 1?" and so on. The second option of each is right."""
    return [QuizItem(f"Question {number}?", choice_key(("No", "Yes"), 1)) for number in range(1, count + 1)]


async def save_practice_draft(
    staff: Session, course: int, items: list[QuizItem], title: str = "Recap"
) -> int:
    """Add questions to the bank and to a new draft of a practice quiz, and return its plan ID."""
    bank = ItemBank(staff, course)
    ids, _sent = await bank.add(items)
    plan = QuizPlan(tuple(map(FixedQuestion, ids)), QuizSettings(practice=True))
    plan_id = random_id()
    await save_quiz_draft(bank, plan_id, QuizDraft(title, plan=plan))
    return plan_id


async def plan_last_quiz(staff: Session, course: int) -> RoundPlan:
    return await plan_round(ItemBank(staff, course), (await list_round_quizzes(staff, course))[-1])


async def start_round(staff: Session, course: int, count: int, seconds: int = 0) -> RoundPlayer:
    """Ask the first of `count` `numbered_questions`."""
    player = RoundPlayer(staff, course)
    await player.start(RoundPlan("Recap", tuple(numbered_questions(count))), seconds)
    return player


async def open_poll(student: Session) -> Poll:
    """Wait until the student has a poll to answer, and return it."""

    async def find() -> Poll | None:
        poll = (await load_own_step(student)).poll
        return poll if poll is not None and poll.is_open else None

    poll = await eventually(find)
    assert poll is not None
    return poll


async def answer_poll(student: Session, answer: int | str) -> Poll:
    """Choose an option or type a text in the student's open poll, and return the poll."""
    poll = await open_poll(student)
    own = OwnPollAnswer(student, poll)
    if isinstance(answer, int):
        own.choose(answer)
    else:
        own.enter(answer)
    await own.send()
    return poll


async def count_poll(staff: Session, poll: Poll) -> PollCounter:
    """Return a counter that has read the poll's answers once."""
    counter = PollCounter(staff, poll)
    await counter.load(poll)
    await counter.read()
    await counter.follow_round()
    return counter

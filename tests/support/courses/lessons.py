"""Ask and answer polls without a window."""

from lms_desktop.assessment.items import QuizItem, item_image
from lms_desktop.client.lessons.answers import OwnPollAnswer
from lms_desktop.client.lessons.questions import choice_key
from lms_desktop.client.lessons.steps import Poll, load_own_step
from lms_desktop.client.lessons.teaching import PollCounter
from lms_desktop.client.session import Session
from tests.support.files.images import png
from tests.support.polling import eventually


def illustrated_question() -> QuizItem:
    """Return a question with a picture, whose key is the option "Square"."""
    image = item_image(png(), ".png")
    body = choice_key(("Circle", "Square", "Star"), 1)
    return QuizItem(f"Which shape is this?\n\n![A shape]({image.name})", body, images=(image,))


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
    return counter

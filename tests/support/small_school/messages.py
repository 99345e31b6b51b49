"""The small school's questions to the instructor and to the tutor."""

import asyncio

from lms_desktop.client.courses import sources
from lms_desktop.client.messages import threads
from lms_desktop.client.session import Session
from lms_desktop.client.tutor import tutor
from lms_desktop.demo.cluster import POLL_S
from lms_desktop.demo.content.messages import wait_for_tutor
from lms_desktop.demo.nodes import DEMO_TIMEOUT_S
from lms_desktop.school import limits
from lms_desktop.school.messages.threads import ThreadState

TUTOR_QUESTION = "Why does the range never shrink if I write low = middle?"
UNANSWERED_QUESTION = "I see now why it never ends, but which of the two lines do I change in question 2?"
PRIVATE_QUESTION = "My list has an even number of elements. Which one is the middle?"
REPLY = "Either works if you stay with it; the chapter takes the lower one. See the page."
PUBLIC_QUESTION = "Do we lose points for a trace written by hand?"
CLASS_TITLE = "May the trace be written by hand?"
CLASS_ANSWER = "Yes. Scan or photograph it so that every number is legible, and submit one PDF."


async def seed_messages(instructor: Session, students: list[Session], course: int, assignment: int) -> None:
    """Create one tutor conversation and three message threads, one of them unanswered."""
    mia, yusuf, zofia = students[:3]
    private_thread = await threads.ask_instructor(
        yusuf, course=course, assignment=assignment, text=PRIVATE_QUESTION
    )
    public_thread = await threads.ask_instructor(
        zofia, course=course, assignment=assignment, text=PUBLIC_QUESTION
    )
    await _wait_for_threads(instructor, course, 2)
    first = next(row for row in await sources.list_documents(instructor, course=course) if row.files)
    page = sources.Source(first.document, 2, "")
    await threads.post_reply(instructor, question=private_thread.record_id, text=REPLY, pages=(page,))
    await threads.publish_class_answer(
        instructor,
        course=course,
        assignment=assignment,
        question=public_thread.record_id,
        title=CLASS_TITLE,
        text=CLASS_ANSWER,
    )
    conversation, pages = await _ask_tutor(mia, course, assignment)
    await threads.ask_instructor(
        mia,
        course=course,
        assignment=assignment,
        text=UNANSWERED_QUESTION,
        conversation=conversation,
        pages=pages,
    )


async def _wait_for_threads(instructor: Session, course: int, count: int) -> None:
    async with asyncio.timeout(DEMO_TIMEOUT_S):
        while True:
            cards = await threads.list_course_threads(instructor, course=course)
            if sum(card.state is ThreadState.UNANSWERED for card in cards) == count:
                return
            await asyncio.sleep(POLL_S)


async def _ask_tutor(
    student: Session, course: int, assignment: int
) -> tuple[bytes | None, tuple[sources.Source, ...]]:
    """Wait for indexing, ask the sample question and return the conversation ID and cited pages.

    Returns (None, ()) if the tutor is unavailable.
    """
    if not await wait_for_tutor(student, course):
        return None, ()
    conversation = tutor.new_conversation_id()
    updates = tutor.ask(
        student, course=course, assignment=assignment, conversation=conversation, text=TUTOR_QUESTION
    )
    async for update in updates:
        if isinstance(update, tutor.TutorAnswered):
            return conversation, update.exchange.sources[: limits.MAX_CITATIONS]
    return None, ()

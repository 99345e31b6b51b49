"""The class's questions to the instructor and to the tutor, and the instructor's own messages."""

import asyncio
import contextlib
from dataclasses import dataclass
from itertools import cycle
from typing import Final

from lms_desktop.client.errors import ClientError
from lms_desktop.client.messages import threads as threads_api
from lms_desktop.client.messages.sending import list_non_submitters, message_students
from lms_desktop.client.session import Session
from lms_desktop.client.tutor import tutor
from lms_desktop.demo.content.algorithms import HALVES, HANDSHAKES, SEARCH
from lms_desktop.demo.content.timeline import Classroom, Timeline, school_time
from lms_desktop.demo.nodes import DEMO_TIMEOUT_S
from lms_desktop.school.deadlines import MINUTE

_POLL_S: Final = 0.25
_REPLY_DELAY_MS: Final = 95 * MINUTE
_TUTOR_QUESTIONS: Final = {
    "yusuf": "Why does the range never shrink if I write low = middle?",
    "linh": "What does it mean that a sort is stable?",
    "anders": "Why is merge sort faster than insertion sort?",
}


@dataclass(frozen=True, slots=True)
class _Question:
    """A student's sample message to the instructor.

    Attributes:
        about: The title of the assignment that the message is about, if any.
        class_title: If set, the reply is published to the whole class under this title.
    """

    day: int
    clock: str
    username: str
    about: str | None
    text: str
    reply: str = ""
    class_title: str = ""


_QUESTIONS: Final = (
    _Question(
        HANDSHAKES.due_day - 1,
        "12:10",
        "thea",
        HANDSHAKES.title,
        "Does it count as two handshakes when two people shake hands?",
        "No, as one. Draw four guests and join each pair with a line: you should get six.",
    ),
    _Question(
        SEARCH.due_day - 2,
        "10:40",
        "mia",
        SEARCH.title,
        "My function always returns -1 after the first item. What am I missing?",
        "Look at how far `return -1` is indented. It belongs after the loop, not inside it.",
    ),
    _Question(
        HALVES.due_day - 3,
        "13:25",
        "zofia",
        HALVES.title,
        "Do we lose points for a trace written by hand?",
        "You may write it by hand. Photograph it so that every number is legible, and submit one PDF.",
        "May the trace be written by hand?",
    ),
    _Question(
        HALVES.due_day - 1,
        "09:15",
        "yusuf",
        HALVES.title,
        "My list has an even number of elements. Which one is the middle?",
        "Either works if you stay with it. The reading takes the lower one.",
    ),
    _Question(
        -1, "15:55", "daniel", None, "I was ill on the day of the searching quiz. Can I still take it?"
    ),
    _Question(
        -1,
        "19:30",
        "sofia",
        "Sorting by Hand",
        "In merge sort, do I count a comparison when one of the two piles is already empty?",
    ),
)

_REMINDER: Final = (
    "I have not received your Search by Halves. Submit what you have, even if it is unfinished, or tell me "
    "where you are stuck."
)


@dataclass(frozen=True, slots=True)
class _StaffMessage:
    """The instructor writes to a student, who replies. They then take turns."""

    day: int
    clock: str
    username: str
    text: str
    replies: tuple[str, ...]


_STAFF_MESSAGES: Final = (
    _StaffMessage(
        -4,
        "11:05",
        "mia",
        "Mia, the first round of the informatics olympiad is next month. I think you would enjoy it. Shall I "
        "enter you?",
        ("Yes, please! Do I need to know more Python first?", "No, it is all on paper. You are on the list."),
    ),
    _StaffMessage(
        -2,
        "14:15",
        "emil",
        "Emil, we have missed you in the last three lessons. Is everything all right?",
        ("Sorry. We are moving house, and I am behind with everything. Can I come and see you at lunch?",),
    ),
)


def schedule(timeline: Timeline, classroom: Classroom) -> None:
    """Schedule the questions to the instructor, who has not answered the last two, and his messages."""
    threads: dict[_Question, int] = {}

    async def ask(question: _Question) -> None:
        sent = await threads_api.ask_instructor(
            classroom.students[question.username],
            course=classroom.course,
            assignment=_assignment_of(classroom, question),
            text=question.text,
        )
        threads[question] = sent.record_id

    async def reply(question: _Question) -> None:
        await _reply(classroom, question, threads[question])

    for question in _QUESTIONS:
        asked_ms = school_time(question.day, question.clock)
        timeline.at(asked_ms, ask, question)
        if question.reply:
            timeline.at(asked_ms + _REPLY_DELAY_MS, reply, question)
    for message in _STAFF_MESSAGES:
        _schedule_staff_message(timeline, classroom, message)
    timeline.at(school_time(-1, "10:05"), _remind, classroom)


def _schedule_staff_message(timeline: Timeline, classroom: Classroom, message: _StaffMessage) -> None:
    instructor = classroom.instructor
    student = classroom.students[message.username]

    async def start() -> None:
        recipients = [student.person.number]
        await message_students(instructor, course=classroom.course, students=recipients, text=message.text)

    async def reply(author: Session, text: str) -> None:
        thread = (await threads_api.list_own_threads(student))[0].question
        sent = await threads_api.post_reply(author, question=thread, text=text)
        await threads_api.mark_read(student, item=thread if author is student else sent.record_id)

    time_ms = school_time(message.day, message.clock)
    timeline.at(time_ms, start)
    for author, text in zip(cycle((student, instructor)), message.replies):
        time_ms += _REPLY_DELAY_MS
        timeline.at(time_ms, reply, author, text)


async def _remind(classroom: Classroom) -> None:
    instructor = classroom.instructor
    course = classroom.course
    assignment = classroom.assignments[HALVES.title]
    addressees = await list_non_submitters(instructor, course=course, assignment=assignment)
    students = [addressee.person for addressee in addressees if addressee.is_preselected]
    await message_students(
        instructor, course=course, assignment=assignment, students=students, text=_REMINDER
    )


def _assignment_of(classroom: Classroom, question: _Question) -> int | None:
    return None if question.about is None else classroom.assignments[question.about]


async def _reply(classroom: Classroom, question: _Question, thread: int) -> None:
    if question.class_title:
        await threads_api.publish_class_answer(
            classroom.instructor,
            course=classroom.course,
            assignment=_assignment_of(classroom, question),
            question=thread,
            title=question.class_title,
            text=question.reply,
        )
    else:
        sent = await threads_api.post_reply(classroom.instructor, question=thread, text=question.reply)
        await threads_api.mark_read(classroom.students[question.username], item=sent.record_id)


async def ask_tutor_questions(classroom: Classroom) -> None:
    """Let a few students ask the tutor. It gives up if the tutor is unavailable or a node is powered off."""
    with contextlib.suppress(ClientError, TimeoutError):
        async with asyncio.timeout(DEMO_TIMEOUT_S):
            if not await wait_for_tutor(classroom.instructor, classroom.course):
                return
            for username, text in _TUTOR_QUESTIONS.items():
                student = classroom.students[username]
                conversation = tutor.new_conversation_id()
                updates = tutor.ask(student, course=classroom.course, conversation=conversation, text=text)
                async for _update in updates:
                    pass


async def wait_for_tutor(session: Session, course: int) -> bool:
    """Wait until the tutor has indexed a course. Returns False at once if it is unavailable."""
    while True:
        state = (await tutor.get_tutor_state(session, course=course)).state
        if state in ("ready", "down"):
            return state == "ready"
        await asyncio.sleep(_POLL_S)

"""Questions to the instructor: sealed to the asker and the course's staff; answers to one or to the class.

What is sealed (context types `question` and `post`) is [text, [[document, page, quote], ...]].
"""

import asyncio
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from msgspec.structs import asdict

from lms_desktop.client.courses.course import course_row, courses
from lms_desktop.client.courses.sources import Source, citation, source_of
from lms_desktop.client.courses.sources import documents as course_documents
from lms_desktop.client.errors import BadInput, CannotOpen
from lms_desktop.client.files import documents
from lms_desktop.client.questions import conversations
from lms_desktop.client.questions.conversations import quotes, spoken
from lms_desktop.client.questions.exchanges import Exchange
from lms_desktop.client.sealed import POST, QUESTION, PostContent, QuestionContent, Reader, seal_item
from lms_desktop.client.session import Sent, Session
from lms_desktop.school import deadlines, limits
from lms_desktop.school.questions import (
    Citation,
    ClassAnswerRow,
    ClassAnswerWithdraw,
    CountsRow,
    PostRow,
    QuestionAsk,
    QuestionPost,
    QuestionRow,
    QuestionSeen,
    QuestionSettle,
    UnansweredRow,
)
from lms_desktop.school.questions import ClassAnswer as AnswerClass
from lms_desktop.school.sealed import SealedRow
from lms_desktop.school.tutor import DocumentRow
from lms_desktop.translation import _, whole

BEGINNING = 200  # characters of a question in a list
SIMILAR_MOST = 3
_LEAST_WORDS = 2
_LEAST_SHARE = 0.4
_STEM = 5  # letters by which two words are held to be the same: search, searches, searching
_COMMON = frozenset(
    re.findall(
        r"\w+",
        """
    a about an and are as at be by can could did do does for from had has have how i if in into is it its me
    must my no not of on one or our should so some than that the their them then there these they this to up
    use used was we were what when where which who why will with would you your
    """,
    )
)


class QuestionCard(QuestionRow):
    """A question in a list. `text` is its beginning, or `problem` why it does not open; `age` is how long it
    has waited, for people: "3 days"; empty for less than a minute."""

    text: str
    age: str
    problem: str


@dataclass(frozen=True, slots=True)
class Post:
    """One contribution to a question: `post` is None for the question itself, which stands first.

    `to_class`: it is a class answer that came of this question, seen by all of the course.
    """

    post: int | None
    author: int
    name: str
    staff: bool
    when_ms: int
    text: str
    pages: tuple[Source, ...]
    to_class: bool = False
    unread: bool = False
    problem: str = ""


@dataclass(frozen=True, slots=True)
class Thread:
    """A question with everything that belongs to it; `conversation` is what was asked of the tutor before.
    `is_staff`: the person teaches the whole course, and may answer it for all."""

    card: QuestionCard
    posts: tuple[Post, ...]
    conversation: tuple[Exchange, ...]
    is_staff: bool


class PublishedAnswer(ClassAnswerRow):
    """An answer that all of a course reads, with what its pages are called."""

    sources: tuple[Source, ...]


async def my_questions(session: Session, *, course: int | None = None) -> tuple[QuestionCard, ...]:
    """The signed-in student's own, the one last written to first."""
    rows = await session.query(QuestionRow, "my_questions", session.person.number)
    rows = [row for row in rows if course in (None, row.course)]
    return await _cards(session, rows)


async def course_questions(session: Session, *, course: int | None = None) -> tuple[QuestionCard, ...]:
    """The questions of a course, or of all that the person teaches: unanswered first, then the newest."""
    taught = [one.course for one in await courses(session) if one.teaches and course in (None, one.course)]
    return await _cards(session, await _rows(session, taught))


async def unanswered(session: Session, *, at_most: int) -> tuple[QuestionCard, ...]:
    """The questions that have waited longest in the courses that the person teaches."""
    waiting = await session.query(UnansweredRow, "unanswered", session.person.number)
    rows = await _rows(session, [row.course for row in waiting])
    return await _cards(session, [row for row in rows if row.waiting is not None][:at_most])


async def thread(session: Session, *, question: int) -> Thread:
    """A question, its replies, the class answers that came of it, and the conversation before it.

    Raises BadInput for one that is not here, or not the person's own nor of a course that they teach.
    """
    row = await _row(session, question)
    known = await _known(session, row.course)
    (card,) = await _cards(session, [row])
    rows: list[QuestionRow | PostRow] = [row, *await session.query(PostRow, "posts", question)]
    opened = await _open(session, row.author, [row], QuestionContent)
    opened += await _open(session, row.author, rows[1:], PostContent)
    posts = [_post(one, found, known) for one, found in zip(rows, opened, strict=True)]
    for answer in await class_answers(session, course=row.course):
        if answer.question == question:
            posts.append(_of_class(answer))
    posts.sort(key=lambda post: post.when_ms)
    course = await course_row(session, row.course)
    return Thread(card, tuple(posts), await _conversation(session, row), course.is_staff)


async def class_answers(session: Session, *, course: int | None = None) -> tuple[PublishedAnswer, ...]:
    """The answers for the class, of one course or of all the person's own, the newest first."""
    found = [course] if course is not None else [card.course for card in await courses(session)]
    answers = []
    for one in found:
        known = await _known(session, one)
        for row in await session.query(ClassAnswerRow, "class_answers", one, session.person.number):
            answers.append(PublishedAnswer(**asdict(row), sources=_sources(known, row.pages)))
    return tuple(sorted(answers, key=lambda answer: answer.stamp, reverse=True))


async def counts(session: Session) -> CountsRow:
    """What waits for the signed-in person."""
    (row,) = await session.query(CountsRow, "question_counts", session.person.number)
    return row


async def ask_instructor(
    session: Session,
    *,
    course: int,
    assignment: int | None = None,
    text: str,
    conversation: bytes | None = None,
    pages: Sequence[Source] = (),
) -> Sent:
    """Ask the course's instructors: sealed to them and to the asker, with what was asked of the tutor before.

    Raises BadInput, Refused.
    """
    _check(text, pages)
    asked = QuestionContent(text.strip(), tuple(map(citation, pages)))
    staff = await session.opener.staff_reader(course, session.person.number)
    own = session.opener.own_reader()
    return await session.send(
        lambda place: QuestionAsk(
            course,
            assignment,
            conversation,
            seal_item(asked, place.context(QUESTION, course, assignment or 0), staff=staff, student=own),
        ),
        label=_("A question to the instructor"),
    )


async def reply(session: Session, *, question: int, text: str, pages: Sequence[Source] = ()) -> Sent:
    """Add to a question: staff reply to its asker alone, the asker writes again. Raises BadInput, Refused."""
    row = await _row(session, question)
    _check(text, pages)
    written = PostContent(text.strip(), tuple(map(citation, pages)))
    staff = await session.opener.staff_reader(row.course, row.author)
    own = row.author == session.person.number
    asker: Reader = session.opener.own_reader() if own else await session.opener.student_reader(row.author)
    return await session.send(
        lambda place: QuestionPost(
            question,
            seal_item(written, place.context(POST, row.course, row.assignment), staff=staff, student=asker),
        ),
        label=_("A message to the instructor") if own else _("A reply to {name}").format(name=row.name),
    )


async def answer_class(
    session: Session,
    *,
    course: int,
    assignment: int | None = None,
    question: int | None = None,
    title: str,
    text: str,
    pages: Sequence[Source] = (),
) -> Sent:
    """Answer the whole class, in clear: `title` is the question as the class sees it, without its asker.

    Raises BadInput, Refused.
    """
    _check(text, pages)
    command = AnswerClass(
        course, assignment, question, title.strip(), text.strip(), tuple(map(citation, pages))
    )
    return await session.send(
        command, label=_("An answer for the class: “{title}”").format(title=title.strip())
    )


async def withdraw_answer(session: Session, *, answer: int) -> Sent:
    """Take back an answer for the class: nobody sees it any more. Raises Refused."""
    return await session.send(ClassAnswerWithdraw(answer), label=_("An answer taken back"))


async def settle(session: Session, *, question: int, settled: bool = True) -> Sent:
    """Say that a question needs no reply, or open it again."""
    label = _("A question settled") if settled else _("A question opened again")
    return await session.send(QuestionSettle(question, settled), label=label)


async def mark_seen(session: Session, *, item: int) -> None:
    """Tell the class that the student has read a reply, with those before it, or a class answer."""
    await session.send(QuestionSeen(item), label=_("Seen: an answer"), wait_s=0)


async def thread_pdf(session: Session, *, question: int) -> bytes:
    """A question with its replies as a PDF, for printing. Raises BadInput."""
    return await asyncio.to_thread(documents.transcript, await _transcript(session, question))


async def _transcript(session: Session, question: int) -> documents.Transcript:
    found = await thread(session, question=question)
    card = found.card
    about = card.course_title + (f": {card.assignment_title}" if card.assignment_title else "")
    parts = [_spoken(post, session.zone) for post in found.posts]
    if found.conversation:
        parts.append(documents.Spoken(_("Asked of the tutor before"), ""))
        parts += spoken(found.conversation, session.zone)
    lines = ((_("School"), session.school), (_("Course"), about), (_("Asked by"), card.name))
    return documents.Transcript(_("Question to the instructor"), lines, tuple(parts))


async def _rows(session: Session, taught: Sequence[int]) -> list[QuestionRow]:
    """The questions of courses: those that wait for staff, the longest first; then the newest."""
    me = session.person.number
    rows = [row for one in taught for row in await session.query(QuestionRow, "questions", one, me)]
    return sorted(rows, key=lambda row: (row.waiting is None, row.waiting or -row.last_stamp))


async def _row(session: Session, question: int) -> QuestionRow:
    rows = await session.query(QuestionRow, "question", question)
    if not rows:
        raise BadInput(
            _("This question is not on this computer yet."),
            next_step=_("Wait until this computer has caught up."),
        )
    row = rows[0]
    if row.author != session.person.number and not (await course_row(session, row.course)).teaches:
        raise BadInput(_("This question is between its asker and the course's instructors."))
    return row


async def _conversation(session: Session, row: QuestionRow) -> tuple[Exchange, ...]:
    """What the asker of a question had asked of the tutor."""
    if row.conversation is None:
        return ()
    try:
        found = await conversations.open_conversation(session, conversation=row.conversation)
    except BadInput:  # its exchanges wait on the asker's computer still
        return ()
    return found.exchanges if found.begun.author == row.author else ()


async def _cards(session: Session, rows: Sequence[QuestionRow]) -> tuple[QuestionCard, ...]:
    now = await session.now_ms()
    opened: dict[int, QuestionContent | CannotOpen] = {}
    for author in {row.author for row in rows}:
        of_author = [row for row in rows if row.author == author]
        found = await _open(session, author, of_author, QuestionContent)
        opened.update(zip((row.question for row in of_author), found, strict=True))
    return tuple(_card(row, opened[row.question], now, session.zone) for row in rows)


def _card(row: QuestionRow, opened: QuestionContent | CannotOpen, now: int, zone: str) -> QuestionCard:
    text = "" if isinstance(opened, CannotOpen) else opened.text
    return QuestionCard(
        **asdict(row),
        text=text if len(text) <= BEGINNING else text[: BEGINNING - 1] + "…",
        age=_waited(row.waiting if row.waiting is not None else row.stamp, now, zone),
        problem=str(opened) if isinstance(opened, CannotOpen) else "",
    )


def _waited(since: int, now: int, zone: str) -> str:
    return deadlines.span(since, now, zone) if now - since >= deadlines.MINUTE else ""


async def _open(
    session: Session, asker: int, rows: Sequence[SealedRow], kind: type[QuestionContent]
) -> list[QuestionContent | CannotOpen]:
    """What is sealed in rows of one asker's questions, by whichever slot is the signed-in person's."""
    await session.ready()
    if asker != session.person.number:
        return await session.opener.open_all_as_staff(rows, kind)
    return await asyncio.to_thread(session.opener.open_all_as_student, rows, kind)


def _post(
    row: QuestionRow | PostRow,
    opened: QuestionContent | CannotOpen,
    known: Mapping[int, DocumentRow],
) -> Post:
    written = QuestionContent("", ()) if isinstance(opened, CannotOpen) else opened
    reply = row if isinstance(row, PostRow) else None
    staff = reply is not None and reply.staff
    return Post(
        None if reply is None else reply.post,
        row.author,
        row.name,
        staff,
        row.stamp,
        written.text,
        _sources(known, written.pages),
        False,
        staff and reply is not None and reply.seen is None,
        str(opened) if isinstance(opened, CannotOpen) else "",
    )


def _of_class(answer: PublishedAnswer) -> Post:
    return Post(
        answer.answer,
        answer.author,
        answer.name,
        True,
        answer.stamp,
        f"{answer.title}\n\n{answer.text}",
        answer.sources,
        True,
        answer.new,
    )


def _sources(known: Mapping[int, DocumentRow], pages: Sequence[Citation]) -> tuple[Source, ...]:
    return tuple(source_of(known, page.document, page.page, page.quote, file=page.file) for page in pages)


async def _known(session: Session, course: int) -> dict[int, DocumentRow]:
    return {one.document: one for one in await course_documents(session, course=course)}


def _check(text: str, pages: Sequence[Source]) -> None:
    if not text.strip():
        raise BadInput(_("There is no text."), where="text", next_step=_("Write what you want to say."))
    if len(text) > limits.POST:
        raise BadInput(
            _("The text is longer than {POST} characters.").format(POST=whole(limits.POST)),
            where="text",
            next_step=_("Shorten it."),
        )
    if len(pages) > limits.CITATIONS:
        raise BadInput(
            _("At most {CITATIONS} pages can be cited.").format(CITATIONS=limits.CITATIONS),
            where="pages",
            next_step=_("Take some away."),
        )


def _spoken(post: Post, zone: str) -> documents.Spoken:
    heading = _("{name}, to the class, {time}") if post.to_class else _("{name}, {time}")
    heading = heading.format(name=post.name, time=deadlines.clock_text(post.when_ms, zone))
    places = tuple(page for page in post.pages if not page.quote)
    note = _("See {places}").format(places="; ".join(page.place for page in places)) if places else ""
    quoted = quotes([page for page in post.pages if page.quote])
    return documents.Spoken(heading, post.problem or post.text, quoted, note)


def _stems(text: str) -> frozenset[str]:
    """Return the words of a text that carry its meaning, cut to their stems."""
    return frozenset(
        word[:_STEM] for word in re.findall(r"\w+", text.casefold()) if word not in _COMMON and len(word) > 1
    )


def similar(typed: str, answers: Sequence[PublishedAnswer]) -> tuple[PublishedAnswer, ...]:
    """Return the few class answers whose question has most words in common with `typed`, nearest first."""
    wanted = _stems(typed)
    if len(wanted) < _LEAST_WORDS:
        return ()
    scored = []
    for answer in answers:
        title, text = _stems(answer.title), _stems(answer.text)
        common = len(wanted & title) + 0.5 * len(wanted & (text - title))
        if common / len(wanted) >= _LEAST_SHARE:
            scored.append((common, answer))
    scored.sort(key=lambda item: (-item[0], -item[1].stamp))
    return tuple(answer for _, answer in scored[:SIMILAR_MOST])

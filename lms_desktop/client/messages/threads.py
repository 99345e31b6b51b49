"""Messages between a student and course staff, and answers published to the whole class.

Questions and replies are encrypted for the student and the staff, with context types `question` and `post`.
The plaintext is [text, [[document, page, quote], ...]].
"""

import asyncio
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import chain, takewhile

from msgspec.structs import asdict, replace

from lms_desktop.client.courses.class_answers import load_unread_replies, load_visible_answers
from lms_desktop.client.courses.course import get_course, list_courses
from lms_desktop.client.courses.sources import Source, SourceRows, build_source, list_documents, to_citation
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError
from lms_desktop.client.files import printouts
from lms_desktop.client.keys.encryption import (
    POST,
    QUESTION,
    PostContent,
    QuestionContent,
    Recipient,
    encrypt_item,
)
from lms_desktop.client.session import CommandRef, Role, Session, WriteResult
from lms_desktop.client.tutor import conversations
from lms_desktop.client.tutor.conversations import to_transcript_entries, to_transcript_quotes
from lms_desktop.client.tutor.exchanges import Exchange
from lms_desktop.i18n import _, format_integer
from lms_desktop.locales import printout_language
from lms_desktop.school import deadlines, limits
from lms_desktop.school.courses.assignments import get_assignment
from lms_desktop.school.courses.courses import CourseRow
from lms_desktop.school.encrypted_items import EncryptedRow
from lms_desktop.school.messages import threads as school_threads
from lms_desktop.school.messages.threads import (
    Citation,
    ClassAnswer,
    ClassAnswerRow,
    ClassAnswerWithdraw,
    MessageCountsRow,
    PostRow,
    ReplySeen,
    ThreadCreate,
    ThreadPost,
    ThreadResolve,
    ThreadRow,
    get_message_counts,
    get_thread,
    list_posts,
    list_student_threads,
    list_threads,
    list_threads_of_student,
    list_unanswered_counts,
)
from lms_desktop.school.tutor.tutor import DocumentRow

PREVIEW_CHARS = 200


class ThreadSummary(ThreadRow, kw_only=True):
    """A message thread as shown in a list.

    Attributes:
        text: The start of the question, up to `PREVIEW_CHARS` characters. If staff started the thread and
            owe an answer, they get the student's last reply instead.
        age: How long it has been waiting, such as "3 days". Empty under a minute.
        error: Why the question cannot be decrypted. If set, `text` is empty.
        is_call_for_help: See `calls_for_help`.
    """

    text: str
    age: str
    error: str
    is_call_for_help: bool = False

    @property
    def is_unanswered_call(self) -> bool:
        """Whether the student awaits a reply in a thread that began as a call for help."""
        return self.is_call_for_help and self.waiting is not None


@dataclass(frozen=True, slots=True)
class Post:
    """One message in a thread.

    Attributes:
        post: The ID to pass to `mark_read`. None for a student's opening question.
        is_class_answer: The post was published to everyone in the course.
        error: Why the post cannot be decrypted, if it cannot.
        read_ms: When the student read a private message from staff.
    """

    post: int | None
    author: int
    name: str
    is_staff: bool
    posted_ms: int
    text: str
    pages: tuple[Source, ...]
    is_class_answer: bool = False
    unread: bool = False
    error: str = ""
    read_ms: int | None = None
    is_erased: bool = False


@dataclass(frozen=True, slots=True)
class MessageThread:
    """A question and its replies, oldest first.

    Attributes:
        conversation: The tutor conversation that the student linked to the question.
        is_staff: The user teaches the whole course, so may publish a class answer to a student's question.
        quiz_item: The index of the quiz question that the student reported, if any.
        is_for_selected: For staff, the thread is about work for selected students.
    """

    summary: ThreadSummary
    posts: tuple[Post, ...]
    conversation: tuple[Exchange, ...]
    is_staff: bool
    quiz_item: int | None = None
    is_for_selected: bool = False


class PublishedAnswer(ClassAnswerRow):
    """An answer published to the whole class, with its citations resolved."""

    sources: tuple[Source, ...]


async def list_own_courses(session: Session) -> list[CourseRow]:
    """Return the courses to whose staff the signed-in student may write."""
    return [row for row in await list_courses(session) if row.is_student and not row.is_class_page]


async def list_own_threads(session: Session, *, course: int | None = None) -> tuple[ThreadSummary, ...]:
    """Return the signed-in student's threads, most recently active first."""
    rows = await session.query(list_student_threads, session.person.number)
    rows = [row for row in rows if course in (None, row.course)]
    return await _load_summaries(session, rows)


async def list_course_threads(session: Session, *, course: int | None = None) -> tuple[ThreadSummary, ...]:
    """Return the threads of one or all courses that the user teaches: unanswered first, then newest.

    Unanswered calls for help precede all others.
    """
    taught = [
        row.course for row in await list_courses(session) if row.teaches and course in (None, row.course)
    ]
    summaries = await _load_summaries(session, await _query_threads(session, taught))
    return tuple(sorted(summaries, key=lambda summary: not summary.is_unanswered_call))


async def list_threads_with(session: Session, *, student: int) -> tuple[ThreadSummary, ...]:
    """Return a student's threads that the signed-in staff member may read, most recently active first."""
    taught = [row.course for row in await list_courses(session) if row.teaches]
    per_course = [
        await session.query(list_threads_of_student, course, student, session.person.number)
        for course in taught
    ]
    rows = sorted(chain.from_iterable(per_course), key=lambda row: -row.last_timestamp)
    return await _load_summaries(session, rows)


async def list_unanswered_threads(session: Session, *, limit: int) -> tuple[ThreadSummary, ...]:
    """Return the longest-waiting unanswered threads in the courses that the user teaches."""
    waiting = await session.query(list_unanswered_counts, session.person.number)
    rows = await _query_threads(session, [row.course for row in waiting])
    return await _load_summaries(session, [row for row in rows if row.waiting is not None][:limit])


async def load_thread(session: Session, *, question: int) -> MessageThread:
    """Load and decrypt a thread with its replies, class answers and linked tutor conversation.

    Raises:
        InvalidInputError: It has not synced yet, or the user is neither its student nor course staff.
    """
    row = await _get_thread_row(session, question)
    documents_by_id, (summary,), replies, answers, exchanges = await asyncio.gather(
        _load_documents(session, row.course),
        _load_summaries(session, [row]),
        session.query(list_posts, question),
        list_class_answers(session, course=row.course),
        _load_linked_exchanges(session, row),
    )
    decrypted = await _decrypt(session, row.student, [row], QuestionContent)
    decrypted += await _decrypt(session, row.student, replies, PostContent)
    rows: list[ThreadRow | PostRow] = [row, *replies]
    source_rows: SourceRows = {**documents_by_id, **{answer.answer: answer for answer in answers}}
    posts = [
        _to_post(post_row, content, source_rows) for post_row, content in zip(rows, decrypted, strict=True)
    ]
    posts += [_class_answer_to_post(answer) for answer in answers if answer.question == question]
    posts.sort(key=lambda post: post.posted_ms)
    is_staff = row.student != session.person.number and (await get_course(session, row.course)).is_staff
    quiz_item = decrypted[0].quiz_item if isinstance(decrypted[0], QuestionContent) else None
    work = await session.query(get_assignment, row.assignment) if is_staff and row.assignment else []
    is_for_selected = any(each.content.selected_only for each in work)
    return MessageThread(summary, tuple(posts), exchanges, is_staff, quiz_item, is_for_selected)


def unread_items(thread: MessageThread) -> list[int]:
    """Return the IDs of the posts to pass to `mark_read` once a student has seen a thread.

    A message that awaits rewrapping after a passphrase reset stays unread, and so do those after it.
    """
    unread = (post for post in thread.posts if post.unread)
    readable = takewhile(lambda post: post.is_erased or not post.error, unread)
    return [post.post for post in readable if post.post is not None]


async def list_class_answers(session: Session, *, course: int | None = None) -> tuple[PublishedAnswer, ...]:
    """Return the class answers of one course, or of all the user's courses, newest first."""
    course_ids = [course] if course is not None else [row.course for row in await list_courses(session)]
    per_course = await asyncio.gather(*(_load_class_answers(session, number) for number in course_ids))
    return tuple(sorted(chain.from_iterable(per_course), key=lambda answer: answer.timestamp, reverse=True))


async def _load_class_answers(session: Session, course: int) -> list[PublishedAnswer]:
    rows = await load_visible_answers(session, course)
    has_citations = any(row.pages for row in rows)
    documents_by_id = await _load_documents(session, course) if has_citations else {}
    return [
        PublishedAnswer(**asdict(row), sources=_resolve_citations(documents_by_id, row.pages)) for row in rows
    ]


async def count_unsent(session: Session) -> int:
    """Return how many of the student's messages and replies are still in the node's outbox."""
    kinds = (ThreadCreate.KIND, ThreadPost.KIND)
    return sum(item.kind in kinds and not item.state.is_settled for item in await session.outbox())


async def load_counts(session: Session) -> MessageCountsRow:
    """Return the user's numbers of unread replies and unanswered questions."""
    (row,) = await session.query(get_message_counts, session.person.number)
    if row.unread and session.person.role is Role.STUDENT:
        return replace(row, unread=len(await load_unread_replies(session)))
    return row


async def ask_instructor(  # noqa: PLR0913
    session: Session,
    *,
    course: int,
    assignment: int | None = None,
    text: str,
    conversation: bytes | None = None,
    pages: Sequence[Source] = (),
    quiz_item: int | None = None,
    is_call_for_help: bool = False,
    command_id: CommandRef | None = None,
) -> WriteResult:
    """Start a private thread, encrypted for the student and the course staff.

    Args:
        conversation: The ID of a tutor conversation to link.
        pages: Passages of the course materials to cite.
        quiz_item: The index of a question of the quiz `assignment`.
        is_call_for_help: Alert the staff. Until all the school's computers can read that mark, the message is
            sent without it, because it must never be refused.
        command_id: As for `Session.send`.

    Raises:
        InvalidInputError: The text is empty or too long, or there are too many citations.
        CommandRejectedError: The cluster rejected the command.
    """
    validate_post(text, pages)
    content = QuestionContent(text.strip(), tuple(map(to_citation, pages)), quiz_item)
    staff = await session.decryptor.staff_recipient(course, session.person.number)
    marked = replace(content, is_call_for_help=is_call_for_help)
    if staff.gate.allows(marked):
        content = marked
    own = session.decryptor.own_recipient()
    return await session.send(
        lambda command_id: ThreadCreate(
            course,
            assignment,
            conversation,
            encrypt_item(
                content, command_id.context(QUESTION, course, assignment or 0), staff=staff, student=own
            ),
        ),
        label=_("Question to the instructor"),
        command_id=command_id,
    )


async def post_reply(
    session: Session,
    *,
    question: int,
    text: str,
    pages: Sequence[Source] = (),
    command_id: CommandRef | None = None,
) -> WriteResult:
    """Add a private reply to a thread, as its student or as staff. Fails as `ask_instructor` does."""
    row = await _get_thread_row(session, question)
    validate_post(text, pages)
    content = PostContent(text.strip(), tuple(map(to_citation, pages)))
    staff = await session.decryptor.staff_recipient(row.course, row.student)
    own = row.student == session.person.number
    student: Recipient = (
        session.decryptor.own_recipient()
        if own
        else await session.decryptor.student_recipient(row.course, row.student)
    )
    return await session.send(
        lambda command_id: ThreadPost(
            question,
            encrypt_item(
                content, command_id.context(POST, row.course, row.assignment), staff=staff, student=student
            ),
        ),
        label=_("Message to the instructor") if own else _("Reply to {name}").format(name=row.name),
        command_id=command_id,
    )


async def publish_class_answer(
    session: Session,
    *,
    course: int,
    assignment: int | None = None,
    question: int | None = None,
    title: str,
    text: str,
    pages: Sequence[Source] = (),
) -> WriteResult:
    """Publish an unencrypted answer to the students who have `assignment`, or else to all.

    Fails as `ask_instructor` does.

    Args:
        question: The thread that this answers, if any. Its author is not shown to the class.
        title: The question as the class sees it.
    """
    validate_post(text, pages)
    command = ClassAnswer(
        course, assignment, question, title.strip(), text.strip(), tuple(map(to_citation, pages))
    )
    return await session.send(command, label=_("Class answer: “{title}”").format(title=title.strip()))


async def unpublish_class_answer(session: Session, *, answer: int) -> WriteResult:
    """Hide a class answer from everyone.

    Raises:
        CommandRejectedError: The cluster rejected the command.
    """
    return await session.send(ClassAnswerWithdraw(answer), label=_("Class answer unpublished"))


async def set_resolved(session: Session, *, question: int, resolved: bool = True) -> WriteResult:
    """Mark a thread as needing no reply, or reopen it."""
    label = _("Question resolved") if resolved else _("Question reopened")
    return await session.send(ThreadResolve(question, resolved), label=label)


async def mark_read(session: Session, *, item: int) -> None:
    """Mark a class answer, or a reply and all earlier ones, as read. Does not wait for the commit."""
    await session.send(ReplySeen(item), label=_("Reply marked as read"), wait_s=0)


async def render_thread_pdf(session: Session, *, question: int) -> bytes:
    """Render a thread as a PDF for printing. Fails as `load_thread` does."""
    thread = await load_thread(session, question=question)
    course = await get_course(session, thread.summary.course)
    with printout_language(course.locale, session.school_locale):
        return await printouts.render_transcript_pdf(_build_transcript(session, thread))


def _build_transcript(session: Session, thread: MessageThread) -> printouts.Transcript:
    summary = thread.summary
    subject = summary.course_title + (f": {summary.assignment_title}" if summary.assignment_title else "")
    entries = [_to_transcript_entry(post, session.zone) for post in thread.posts]
    if thread.conversation:
        entries.append(printouts.TranscriptEntry(_("Earlier conversation with the tutor"), ""))
        entries += to_transcript_entries(thread.conversation, session.zone)
    lines = ((_("School"), session.school), (_("Course"), subject), (_("Student"), summary.name))
    title = _("Message from the instructor") if summary.is_from_staff else _("Question to the instructor")
    return printouts.Transcript(title, lines, tuple(entries))


async def _query_threads(session: Session, taught: Sequence[int]) -> list[ThreadRow]:
    """Return the courses' threads: unanswered ones by longest wait, then the rest, newest first."""
    person = session.person.number
    rows = [row for course in taught for row in await session.query(list_threads, course, person)]
    return sorted(rows, key=lambda row: (row.waiting is None, row.waiting or -row.last_timestamp))


async def _get_thread_row(session: Session, question: int) -> ThreadRow:
    rows = await session.query(get_thread, question)
    if not rows:
        raise InvalidInputError(
            _("This thread has not synced to this computer yet."),
            hint=_("Try again after this computer has synced."),
        )
    row = rows[0]
    if row.student != session.person.number and not (await get_course(session, row.course)).teaches:
        raise InvalidInputError(_("Only the student and course staff can view this thread."))
    return row


async def _load_linked_exchanges(session: Session, row: ThreadRow) -> tuple[Exchange, ...]:
    if row.conversation is None:
        return ()
    try:
        conversation = await conversations.load_conversation(session, conversation=row.conversation)
    except InvalidInputError:  # the exchanges are still in the outbox of the student's machine
        return ()
    return conversation.exchanges if conversation.first_exchange.author == row.author else ()


async def _load_summaries(session: Session, rows: Sequence[ThreadRow]) -> tuple[ThreadSummary, ...]:
    now = await session.now_ms()
    decrypted: dict[int, QuestionContent | CannotDecryptError] = {}
    for student in {row.student for row in rows}:
        student_rows = [row for row in rows if row.student == student]
        contents = await _decrypt(session, student, student_rows, QuestionContent)
        decrypted.update(zip((row.question for row in student_rows), contents, strict=True))
    replied = tuple(
        row.question
        for row in rows
        if row.is_from_staff and row.waiting is not None and row.student != session.person.number
    )
    if replied:
        posts = await session.query(school_threads.list_last_student_posts, replied)
        replies = await session.decryptor.decrypt_all_as_staff(posts, PostContent)
        decrypted.update(zip((post.question for post in posts), replies, strict=True))
    return tuple(_to_summary(row, decrypted[row.question], now, session.zone) for row in rows)


def _to_summary(
    row: ThreadRow, decrypted: QuestionContent | CannotDecryptError, now: int, zone: str
) -> ThreadSummary:
    text = "" if isinstance(decrypted, CannotDecryptError) else decrypted.text
    return ThreadSummary(
        **asdict(row),
        text=text if len(text) <= PREVIEW_CHARS else text[: PREVIEW_CHARS - 1] + "…",
        age=_format_age(row.waiting if row.waiting is not None else row.timestamp, now, zone),
        error=str(decrypted) if isinstance(decrypted, CannotDecryptError) else "",
        is_call_for_help=isinstance(decrypted, QuestionContent) and decrypted.is_call_for_help,
    )


def _format_age(since: int, now: int, zone: str) -> str:
    return deadlines.format_interval(since, now, zone) if now - since >= deadlines.MINUTE else ""


async def _decrypt(
    session: Session, student: int, rows: Sequence[EncryptedRow], kind: type[QuestionContent]
) -> list[QuestionContent | CannotDecryptError]:
    """Decrypt rows from one student's threads, as that student or as staff."""
    await session.wait_for_keys()
    if student != session.person.number:
        return await session.decryptor.decrypt_all_as_staff(rows, kind)
    return await asyncio.to_thread(session.decryptor.decrypt_all_as_student, rows, kind)


def _to_post(
    row: ThreadRow | PostRow,
    decrypted: QuestionContent | CannotDecryptError,
    documents_by_id: SourceRows,
) -> Post:
    content = QuestionContent("", ()) if isinstance(decrypted, CannotDecryptError) else decrypted
    item: int | None
    if isinstance(row, PostRow):
        item = row.post
        name = row.name
        is_staff = row.staff
    else:
        item = row.question if row.is_from_staff else None
        name = row.sender_name or row.name
        is_staff = row.is_from_staff
    return Post(
        item,
        row.author,
        name,
        is_staff,
        row.timestamp,
        content.text,
        _resolve_citations(documents_by_id, content.pages),
        unread=is_staff and row.seen is None,
        error=str(decrypted) if isinstance(decrypted, CannotDecryptError) else "",
        read_ms=row.seen,
        is_erased=row.is_erased,
    )


def _class_answer_to_post(answer: PublishedAnswer) -> Post:
    return Post(
        answer.answer,
        answer.author,
        answer.name,
        True,
        answer.timestamp,
        f"{answer.title}\n\n{answer.text}",
        answer.sources,
        True,
        answer.new,
    )


def _resolve_citations(documents_by_id: SourceRows, pages: Sequence[Citation]) -> tuple[Source, ...]:
    return tuple(
        build_source(
            documents_by_id, page.document, page.page, page.quote, file=page.file, start_ms=page.start_ms
        )
        for page in pages
    )


async def _load_documents(session: Session, course: int) -> dict[int, DocumentRow]:
    return {document.document: document for document in await list_documents(session, course=course)}


def validate_post(text: str, pages: Sequence[Source] = ()) -> None:
    """Raise `InvalidInputError` if the text is empty or too long, or there are too many citations."""
    if not text.strip():
        raise InvalidInputError(_("The message is empty."), hint=_("Enter a message."))
    if len(text) > limits.MAX_POST_LENGTH:
        raise InvalidInputError(
            _("The text is longer than {limit} characters.").format(
                limit=format_integer(limits.MAX_POST_LENGTH)
            ),
            hint=_("Shorten it and try again."),
        )
    if len(pages) > limits.MAX_CITATIONS:
        raise InvalidInputError(
            _("You can cite up to {limit} pages.").format(limit=limits.MAX_CITATIONS),
            hint=_("Remove some and try again."),
        )


def _to_transcript_entry(post: Post, zone: str) -> printouts.TranscriptEntry:
    heading = _("{name}, to the class, {time}") if post.is_class_answer else _("{name}, {time}")
    heading = heading.format(name=post.name, time=deadlines.format_time_with_zone(post.posted_ms, zone))
    unquoted = tuple(page for page in post.pages if not page.quote)
    note = _("See {places}").format(places="; ".join(page.location for page in unquoted)) if unquoted else ""
    quoted = to_transcript_quotes([page for page in post.pages if page.quote])
    return printouts.TranscriptEntry(heading, post.error or post.text, quoted, note)

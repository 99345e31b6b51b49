"""Messages: private threads between a student and the staff, and answers for the whole class.

A thread belongs to one ``student``, and is identified by the ID of its opening ``question``, whose ``author``
is that student or one of their staff. The ``waiting`` column holds the time since which the student has
awaited a reply, or NULL if they do not. ``seen`` is when they read an opening message from staff.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import IntEnum
from typing import Annotated

from msgspec import Meta

from lms_desktop.i18n import N_
from lms_desktop.school import limits
from lms_desktop.school.courses.assignments import require_course_assignment
from lms_desktop.school.courses.courses import (
    can_view_student_sql,
    is_enrolled,
    require_active_course,
    require_instructor,
    require_staff,
    require_staff_for_student,
    teaches_student_sql,
)
from lms_desktop.school.encrypted_items import (
    ITEM_COLUMNS,
    EncryptedItem,
    EncryptedRow,
    erase_items,
    join_item,
    require_new_item,
    store_item,
    validate_encrypted_item,
)
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.queries import Row, fetch_rows, id_list_sql, query
from lms_desktop.school.remote import Remote, Scope, Viewer
from lms_desktop.school.rules import (
    ORIGIN_COLUMNS,
    CommandContext,
    RuleResult,
    execute_for_entries,
    insert,
    register_tables,
    require,
    require_row,
    require_unused_id,
    rule,
    select_int,
)
from lms_desktop.school.schema import (
    ERASED_TEXT,
    Command,
    Database,
    Erasable,
    Number,
    Numbers,
    Title,
    Trait,
    encode_compact,
    length_range,
    multiline,
    without_content,
)
from lms_desktop.school.tutor.tutor import ConversationId, require_own_conversation
from lms_desktop.school.years import ALL_COURSES, CourseScope
from lms_desktop.trust.tutor_messages import FileIndex, MediaOffset
from lms_desktop.wire import Record, decode


class Citation(Record):
    """A reference to a page of a material or assignment, with an optional quote. Page 0 is its own text."""

    document: Number
    page: Annotated[int, Meta(ge=0, le=limits.MAX_PAGES)]
    quote: Annotated[str, multiline(limits.MAX_QUOTE_LENGTH), Erasable("")]
    file: FileIndex = 0
    start_ms: MediaOffset | None = None  # for subtitles


class ThreadCreate(Command):
    """Start a message thread with a question to the course staff (students).

    Attributes:
        conversation: The stored tutor conversation that led to the question, if any.
        content: The text and citations, encrypted for the student and the staff.
    """

    TRAITS = Trait.RESTORABLE | Trait.STUDENT_RESTORABLE | Trait.RESENT

    course: Number
    assignment: Number | None
    conversation: ConversationId | None
    content: EncryptedItem


class StaffThreadCreate(Command):
    """Start a private thread with one enrolled student (course staff, their teaching assistants).

    Attributes:
        assignment: What the message is about, if anything.
        content: The text, encrypted for the student and the staff.
    """

    TRAITS = Trait.RESTORABLE

    course: Number
    assignment: Number | None
    student: Number
    content: EncryptedItem


class ThreadPost(Command):
    """Add an encrypted post to a thread (its student, their teaching assistants, course staff)."""

    TRAITS = Trait.RESTORABLE | Trait.STUDENT_RESTORABLE | Trait.RESENT

    question: Number
    content: EncryptedItem


class ThreadResolve(Command):
    """Mark a thread as needing no reply, or reopen it (course staff)."""

    TRAITS = Trait.RESTORABLE

    question: Number
    resolved: bool


class ClassAnswer(Command):
    """Publish an unencrypted answer to the whole class (course staff).

    ``title`` is the question as the class sees it, and ``question`` is the thread being answered, if any.
    """

    TRAITS = Trait.RESTORABLE

    course: Number
    assignment: Number | None
    question: Number | None
    title: Title
    text: Annotated[str, multiline(limits.MAX_POST_LENGTH), Erasable("")]
    pages: Annotated[tuple[Citation, ...], length_range(0, limits.MAX_CITATIONS)]


class ClassAnswerWithdraw(Command):
    """Withdraw a class answer, or publish a withdrawn one again (course staff)."""

    TRAITS = Trait.RESTORABLE

    answer: Number
    withdrawn: bool = True


class ReplySeen(Command):
    """Mark a class answer, or a message from staff and all earlier ones in its thread, as read."""

    TRAITS = Trait.BOOKKEEPING | Trait.RESENT

    item: Number


register_tables(f"""
CREATE TABLE IF NOT EXISTS school_threads (
    question INTEGER PRIMARY KEY,
    course INTEGER NOT NULL,
    assignment INTEGER NOT NULL,
    student INTEGER NOT NULL,
    conversation BLOB,
    {ORIGIN_COLUMNS},
    waiting INTEGER,
    resolved INTEGER NOT NULL,
    seen INTEGER
);
CREATE INDEX IF NOT EXISTS school_threads_course ON school_threads (
    course, waiting, resolved, position, student);
CREATE INDEX IF NOT EXISTS school_threads_student ON school_threads (
    student, course, position);
CREATE INDEX IF NOT EXISTS school_threads_conversation ON school_threads (conversation);
CREATE TABLE IF NOT EXISTS school_posts (
    post INTEGER PRIMARY KEY,
    question INTEGER NOT NULL,
    staff INTEGER NOT NULL,
    {ORIGIN_COLUMNS},
    seen INTEGER
);
CREATE INDEX IF NOT EXISTS school_posts_question ON school_posts (question, position);
CREATE TABLE IF NOT EXISTS school_class_answers (
    answer INTEGER PRIMARY KEY,
    course INTEGER NOT NULL,
    assignment INTEGER NOT NULL,
    question INTEGER,
    title TEXT NOT NULL,
    text TEXT NOT NULL,
    pages BLOB NOT NULL,
    author INTEGER NOT NULL,
    timestamp INTEGER NOT NULL,
    position INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS school_class_answers_course ON school_class_answers (course, position);
CREATE INDEX IF NOT EXISTS school_class_answers_question ON school_class_answers (question);
CREATE TABLE IF NOT EXISTS school_withdrawn_answers (
    answer INTEGER PRIMARY KEY,
    course INTEGER NOT NULL,
    assignment INTEGER NOT NULL,
    question INTEGER,
    title TEXT NOT NULL,
    text TEXT NOT NULL,
    pages BLOB NOT NULL,
    author INTEGER NOT NULL,
    timestamp INTEGER NOT NULL,
    position INTEGER NOT NULL
);
CREATE INDEX IF NOT EXISTS school_withdrawn_answers_course ON school_withdrawn_answers (course, position);
CREATE TABLE IF NOT EXISTS school_class_answers_seen (
    answer INTEGER NOT NULL,
    student INTEGER NOT NULL,
    timestamp INTEGER NOT NULL,
    PRIMARY KEY (answer, student)
) WITHOUT ROWID;
""")


@dataclass(frozen=True, slots=True)
class _ThreadInfo:
    """The thread fields that rules need."""

    number: int
    course: int
    student: int
    assignment: int
    author: int


def _require_thread(db: Database, number: int) -> _ThreadInfo:
    """Return a thread. Reject the command if it does not exist or its course is archived."""
    row = require_row(
        db,
        Outcome.UNKNOWN_THREAD,
        "SELECT course, student, assignment, author FROM school_threads WHERE question = ?",
        (number,),
    )
    require_active_course(db, row[0])
    return _ThreadInfo(number, *row)


def _validate_recipients(db: Database, course: int, student: int, content: EncryptedItem) -> None:
    """Require content that is encrypted for both the staff and the thread's student."""
    require(content.student is not None, Outcome.WRONG_KEY)
    validate_encrypted_item(db, course, student, content, may_defer=True)


@rule(
    ThreadCreate,
    200,
    N_("{who} tried to send a message to course staff."),
    N_("{who} sent a message to the staff of “{course}”."),
    erase=erase_items,
)
def _apply_thread_create(db: Database, command: ThreadCreate, ctx: CommandContext) -> RuleResult:
    require_course_assignment(db, command.course, command.assignment)
    require(is_enrolled(db, command.course, ctx.author), Outcome.NOT_ENROLLED)
    _validate_recipients(db, command.course, ctx.author, command.content)
    if command.conversation is not None:
        require_own_conversation(db, command.conversation, command.course, ctx.author)
    question = _add_thread(db, command, ctx, ctx.author, command.conversation)
    return RuleResult((question, command.course), Changes.MESSAGES, course=command.course, student=ctx.author)


@rule(
    StaffThreadCreate,
    206,
    N_("{who} tried to send a message to a student."),
    N_("{who} sent a message to {person} in “{course}”."),
    erase=erase_items,
)
def _apply_staff_thread_create(db: Database, command: StaffThreadCreate, ctx: CommandContext) -> RuleResult:
    require_course_assignment(db, command.course, command.assignment)
    require_staff_for_student(db, command.course, command.student, ctx)
    require(is_enrolled(db, command.course, command.student), Outcome.NOT_ENROLLED)
    _validate_recipients(db, command.course, command.student, command.content)
    question = _add_thread(db, command, ctx, command.student, None)
    return RuleResult(
        (question, command.course, command.student),
        Changes.MESSAGES,
        course=command.course,
        person=command.student,
        student=command.student,
    )


def _add_thread(
    db: Database,
    command: ThreadCreate | StaffThreadCreate,
    ctx: CommandContext,
    student: int,
    conversation: bytes | None,
) -> int:
    """Store a thread and return its ID.

    In each course, a student may start `MAX_THREADS` threads. The staff together may start as many with that
    student.
    """
    is_from_student = ctx.author == student
    sql = "SELECT count(*) FROM school_threads WHERE student = ? AND course = ? AND (author = student) = ?"
    count = select_int(db, sql, (student, command.course, is_from_student))
    require(count < limits.MAX_THREADS, Outcome.TOO_MANY_THREADS)
    question = require_new_item(db, ctx)
    store_item(
        db,
        command,
        ctx,
        "question",
        command.content,
        course=command.course,
        assignment=command.assignment or 0,
        student=student,
    )
    insert(
        db,
        "school_threads",
        question=question,
        course=command.course,
        assignment=command.assignment or 0,
        student=student,
        conversation=conversation,
        **ctx.origin,
        waiting=ctx.timestamp if is_from_student else None,
        resolved=0,
    )
    return question


@rule(
    ThreadPost,
    201,
    N_("{who} tried to reply to a message."),
    N_("{who} replied to the staff of “{course}”."),
    N_("{who} replied to a student in “{course}”."),
    erase=erase_items,
)
def _apply_thread_post(db: Database, command: ThreadPost, ctx: CommandContext) -> RuleResult:
    """Add a post to a thread.

    A staff reply marks the thread as answered. A student's post marks it as waiting for a reply, and keeps
    the earlier start time if it was already waiting.
    """
    question = _require_thread(db, command.question)
    staff = ctx.author != question.student
    if staff:
        require_staff_for_student(db, question.course, question.student, ctx)
    else:
        require(is_enrolled(db, question.course, ctx.author), Outcome.NOT_ENROLLED)
        require(
            select_int(
                db, "SELECT count(*) FROM school_posts WHERE question = ? AND NOT staff", (question.number,)
            )
            < limits.MAX_POSTS,
            Outcome.TOO_MANY_POSTS,
        )
    _validate_recipients(db, question.course, question.student, command.content)
    post = require_new_item(db, ctx)
    store_item(
        db,
        command,
        ctx,
        "post",
        command.content,
        course=question.course,
        assignment=question.assignment,
        student=question.student,
    )
    insert(
        db,
        "school_posts",
        post=post,
        question=question.number,
        staff=staff,
        **ctx.origin,
    )
    if staff:
        _mark_answered(db, question.number)
    else:
        db.execute(
            "UPDATE school_threads SET waiting = CASE WHEN resolved THEN :now ELSE coalesce(waiting, :now) "
            "END, resolved = 0 WHERE question = :question",
            {"now": ctx.timestamp, "question": question.number},
        )
    return RuleResult(
        (post, question.number, staff),
        Changes.MESSAGES,
        course=question.course,
        count=int(staff),
        student=question.student,
    )


def _mark_answered(db: Database, question: int) -> None:
    db.execute("UPDATE school_threads SET waiting = NULL, resolved = 0 WHERE question = ?", (question,))


@rule(
    ThreadResolve,
    202,
    N_("{who} tried to resolve a message thread."),
    N_("{who} reopened a message thread in “{course}”."),
    N_("{who} resolved a message thread in “{course}”."),
)
def _apply_thread_resolve(db: Database, command: ThreadResolve, ctx: CommandContext) -> RuleResult:
    """Set or clear a thread's resolved flag.

    Nothing else changes, so reopening restores its earlier state.
    """
    question = _require_thread(db, command.question)
    require_staff_for_student(db, question.course, question.student, ctx)
    db.execute(
        "UPDATE school_threads SET resolved = ? WHERE question = ?", (command.resolved, question.number)
    )
    return RuleResult(
        (question.number, command.resolved),
        Changes.MESSAGES,
        course=question.course,
        count=int(command.resolved),
        student=question.student,
    )


def _check_citation(db: Database, course: int, citation: Citation) -> None:
    """Require that the cited document is a material, heading or assignment in this course."""
    require_row(
        db,
        Outcome.UNKNOWN_MATERIAL,
        "SELECT 1 FROM school_materials WHERE material = :id AND course = :course "
        "UNION ALL SELECT 1 FROM school_sections WHERE section = :id AND course = :course "
        "UNION ALL SELECT 1 FROM school_assignments WHERE assignment = :id AND course = :course",
        {"id": citation.document, "course": course},
    )


def _erase_answers(db: Database, positions: Sequence[int]) -> None:
    for table in ("school_class_answers", "school_withdrawn_answers"):
        answers = execute_for_entries(db, f"SELECT answer, pages FROM {table} WHERE position", positions)
        for answer, pages in answers:
            erased_pages = encode_compact(tuple(map(without_content, decode(tuple[Citation, ...], pages))))
            values = (ERASED_TEXT, erased_pages, answer)
            db.execute(f"UPDATE {table} SET title = ?, text = '', pages = ? WHERE answer = ?", values)


@rule(
    ClassAnswer,
    203,
    N_("{who} tried to post an answer to the class."),
    N_("{who} answered “{subject}” for the class in “{course}”."),
    erase=_erase_answers,
)
def _apply_class_answer(db: Database, command: ClassAnswer, ctx: CommandContext) -> RuleResult:
    """Publish an answer to the class, and mark the thread that it answers, if any, as answered.

    A thread that staff started is private, and cannot be answered in this way.
    """
    require_course_assignment(db, command.course, command.assignment)
    require_staff(db, command.course, ctx)
    if command.question is not None:
        question = _require_thread(db, command.question)
        require(question.course == command.course, Outcome.UNKNOWN_THREAD)
        require(question.author == question.student, Outcome.PRIVATE_THREAD)
    for citation in command.pages:
        _check_citation(db, command.course, citation)
    require_unused_id(db, "school_withdrawn_answers", "answer", ctx)
    answer = require_unused_id(db, "school_class_answers", "answer", ctx)
    insert(
        db,
        "school_class_answers",
        answer=answer,
        course=command.course,
        assignment=command.assignment or 0,
        question=command.question,
        title=command.title,
        text=command.text,
        pages=encode_compact(command.pages),
        author=ctx.author,
        timestamp=ctx.timestamp,
        position=ctx.index,
    )
    if command.question is not None:
        _mark_answered(db, command.question)
    return RuleResult(
        (answer, command.course, command.question),
        Changes.MESSAGES,
        course=command.course,
        subject=command.title,
        subject_index=ctx.index,
    )


@rule(
    ClassAnswerWithdraw,
    205,
    N_("{who} tried to unpublish a class answer."),
    N_("{who} unpublished the class answer “{subject}” in “{course}”."),
    N_("{who} restored the class answer “{subject}” in “{course}”."),
)
def _apply_class_answer_withdraw(
    db: Database, command: ClassAnswerWithdraw, ctx: CommandContext
) -> RuleResult:
    """Hide or restore the answer. Its thread is unanswered meanwhile, unless it has another reply."""
    source = "school_class_answers" if command.withdrawn else "school_withdrawn_answers"
    target = "school_withdrawn_answers" if command.withdrawn else "school_class_answers"
    course, question, title, position = require_row(
        db,
        Outcome.UNKNOWN_REPLY,
        f"SELECT course, question, title, position FROM {source} WHERE answer = ?",
        (command.answer,),
    )
    require_instructor(db, course, ctx)
    db.execute(f"INSERT INTO {target} SELECT * FROM {source} WHERE answer = ?", (command.answer,))
    db.execute(f"DELETE FROM {source} WHERE answer = ?", (command.answer,))
    if question is not None and not command.withdrawn:
        _mark_answered(db, question)
    db.execute("DELETE FROM school_class_answers_seen WHERE answer = ?", (command.answer,))
    db.execute(
        "UPDATE school_threads SET waiting = coalesce(waiting, :now) WHERE question = :id "
        "AND NOT EXISTS (SELECT 1 FROM school_posts WHERE question = :id AND staff) "
        "AND NOT EXISTS (SELECT 1 FROM school_class_answers WHERE question = :id)",
        {"now": ctx.timestamp, "id": question},
    )
    return RuleResult(
        (command.answer,),
        Changes.MESSAGES,
        course=course,
        count=int(not command.withdrawn),
        subject=title,
        subject_index=position,
    )


@rule(ReplySeen, 204, N_("{who} tried to mark a reply as read."), N_("{who} read a reply."))
def _apply_reply_seen(db: Database, command: ReplySeen, ctx: CommandContext) -> RuleResult:
    """Mark a staff message or a class answer as read, keeping the time of the first reading."""
    post = db.execute(
        "SELECT q.student, q.course, o.question, o.position FROM school_posts o "
        "JOIN school_threads q ON q.question = o.question WHERE o.post = :item "
        "UNION ALL SELECT student, course, question, position FROM school_threads "
        "WHERE question = :item AND author <> student",
        {"item": command.item},
    ).fetchone()
    if post is not None:
        student, course, question, position = post
        require(student == ctx.author, Outcome.NOT_OWNER)
        db.execute(
            "UPDATE school_posts SET seen = ? "
            "WHERE question = ? AND position <= ? AND staff AND seen IS NULL",
            (ctx.timestamp, question, position),
        )
        db.execute(
            "UPDATE school_threads SET seen = ? WHERE question = ? AND author <> student AND seen IS NULL",
            (ctx.timestamp, question),
        )
        return RuleResult((command.item,), Changes.MESSAGES, course=course, audited=False, student=ctx.author)
    course, student = require_row(
        db,
        Outcome.UNKNOWN_REPLY,
        "SELECT w.course, q.student FROM school_class_answers w "
        "LEFT JOIN school_threads q ON q.question = w.question WHERE w.answer = ?",
        (command.item,),
    )
    require(student == ctx.author or is_enrolled(db, course, ctx.author), Outcome.NOT_ENROLLED)
    db.execute(
        "INSERT OR IGNORE INTO school_class_answers_seen VALUES (?, ?, ?)",
        (command.item, ctx.author, ctx.timestamp),
    )
    return RuleResult((command.item,), Changes.MESSAGES, course=course, audited=False, student=ctx.author)


class ThreadState(IntEnum):
    """The status of a message thread."""

    UNANSWERED = 0
    ANSWERED = 1
    RESOLVED = 2
    """Staff marked it as needing no reply."""


class ThreadRow(EncryptedRow):
    """A message thread with its encrypted opening message.

    Attributes:
        question: The thread's ID.
        name: The student's name.
        waiting: The time since which it has been unanswered, or None.
        posts: The number of posts after the question.
        last_timestamp: The time of the last post, or of the question if there is none.
        unread: The number of messages from staff and class answers that the student has not read.
        recipient: The student, if staff started the thread. Otherwise 0.
        sender_name: The name of the staff member who started it, or empty.
        seen: When the student read that staff member's opening message.
    """

    question: int
    course_title: str
    assignment_title: str
    name: str
    conversation: bytes | None
    state: ThreadState
    waiting: int | None
    posts: int
    last_timestamp: int
    unread: int
    recipient: int = 0
    sender_name: str = ""
    seen: int | None = None

    @property
    def student(self) -> int:
        """The only student who can read the thread."""
        return self.recipient or self.author

    @property
    def is_from_staff(self) -> bool:
        """Whether staff started the thread."""
        return bool(self.recipient)


class PostRow(EncryptedRow):
    """An encrypted post in a thread. For a ``staff`` reply, ``seen`` is when the student read it."""

    post: int
    question: int
    name: str
    staff: bool
    seen: int | None


class ClassAnswerRow(Row):
    """A class answer as one person sees it.

    Attributes:
        seen: When this person read it, or None.
        new: It is unread, and was posted while they were enrolled or in answer to their question.
    """

    answer: int
    course: int
    course_title: str
    assignment: int
    assignment_title: str
    question: int | None
    title: str
    text: str
    pages: Annotated[tuple[Citation, ...], length_range(0, limits.MAX_CITATIONS)]
    author: int
    name: str
    timestamp: int
    seen: int | None
    new: bool


class MessageCountsRow(Row):
    """A person's badge counts: unanswered threads in courses they teach, and their unread messages."""

    unanswered: int
    unread: int


class UnansweredRow(Row):
    """The number of unanswered threads in a course."""

    course: int
    unanswered: int


class ReplyRow(Row):
    """A message from staff or a class answer that a student has not read.

    Attributes:
        item: The ID to pass to `ReplySeen`.
        to_class: It is a class answer, and so has a `title`.
        question: The student's own thread, or None for a class answer to someone else's question.
    """

    item: int
    to_class: bool
    course: int
    course_title: str
    assignment_title: str
    question: int | None
    title: str
    name: str
    timestamp: int

    @property
    def starts_thread(self) -> bool:
        """Whether this message opens a thread that staff started."""
        return self.item == self.question


def _is_own_thread(viewer: Viewer, row: ThreadRow | PostRow | ClassAnswerRow | ReplyRow) -> bool:
    return viewer.exists("school_threads WHERE question = :key AND student = :student", row.question)


def _sees_answer(viewer: Viewer, row: ClassAnswerRow) -> bool:
    return _is_own_thread(viewer, row) or viewer.sees(row.course, row.assignment)


def _sees_reply(viewer: Viewer, row: ReplyRow) -> bool:
    sql = "SELECT course, assignment FROM school_class_answers WHERE answer = ?"
    return _is_own_thread(viewer, row) or viewer.sees(*viewer.db.execute(sql, (row.item,)).fetchone())


_UNREAD_OPENING = "(q.author <> q.student AND q.seen IS NULL)"
_THREADS = f"""
SELECT q.*, {ITEM_COLUMNS}, c.title AS course_title, coalesce(r.title, '') AS assignment_title, p.name,
    iif(q.author = q.student, 0, q.student) AS recipient,
    iif(q.author = q.student, '', (SELECT s.name FROM school_people s WHERE s.person = q.author))
        AS sender_name,
    CASE WHEN q.resolved THEN 2 ELSE q.waiting IS NULL END AS state,
    CASE WHEN NOT q.resolved THEN q.waiting END AS waiting,
    (SELECT count(*) FROM school_posts o WHERE o.question = q.question) AS posts,
    coalesce((SELECT o.timestamp FROM school_posts o WHERE o.question = q.question
        ORDER BY o.position DESC LIMIT 1), q.timestamp) AS last_timestamp,
    (SELECT count(*) FROM school_posts o WHERE o.question = q.question AND o.staff AND o.seen IS NULL)
        + (SELECT count(*) FROM school_class_answers w WHERE w.question = q.question AND NOT EXISTS (
            SELECT 1 FROM school_class_answers_seen d
            WHERE d.answer = w.answer AND d.student = q.student))
        + {_UNREAD_OPENING} AS unread
FROM school_threads q {join_item("q.question")}
JOIN school_people p ON p.person = q.student
JOIN school_courses k ON k.course = q.course
JOIN school_revisions c ON c.revision = k.revision
LEFT JOIN school_assignments a ON a.assignment = q.assignment
LEFT JOIN school_revisions r ON r.revision = a.revision
"""
_RECENT_FIRST = """
ORDER BY coalesce((SELECT max(o.position) FROM school_posts o WHERE o.question = q.question), q.position) DESC
"""


@query
def list_threads(db: Database, course: int, person: int) -> list[ThreadRow]:
    """Return up to `MAX_THREADS` of a course's threads that the staff member `person` can see.

    Unanswered threads come first, longest waiting first, followed by the most recently active.
    """
    order = """
        ORDER BY q.resolved OR q.waiting IS NULL, CASE WHEN NOT q.resolved THEN q.waiting END,
            coalesce((SELECT max(o.position) FROM school_posts o WHERE o.question = q.question), q.position)
            DESC
    """
    return _select_threads(
        db, f"q.course = ? AND {can_view_student_sql('q.course', 'q.student')}", order, course, person
    )


# As at school, students keep their threads when an assignment is archived or they leave the course.
@query(remote=Remote("student", rows=Scope.STUDENT | Scope.ANY_COURSE))
def list_student_threads(db: Database, student: int, scope: CourseScope = ALL_COURSES) -> list[ThreadRow]:
    """Return up to `MAX_THREADS` of a student's threads, most recently active first."""
    return _select_threads(db, f"q.student = ? AND {scope.sql('q.course')}", _RECENT_FIRST, student)


@query
def list_threads_of_student(db: Database, course: int, student: int, person: int) -> list[ThreadRow]:
    """Like `list_student_threads` for one course, if the staff member `person` can see the student."""
    where = f"q.course = ? AND q.student = ? AND {can_view_student_sql('q.course', 'q.student')}"
    return _select_threads(db, where, _RECENT_FIRST, course, student, person)


def _select_threads(db: Database, where: str, order: str, *arguments: int) -> list[ThreadRow]:
    """Select thread IDs first and only then load the rows, because ciphertexts can be large."""
    selected_ids = f"SELECT q.question FROM school_threads q WHERE {where} {order} LIMIT {limits.MAX_THREADS}"
    return fetch_rows(
        ThreadRow, db.execute(f"{_THREADS} WHERE q.question IN ({selected_ids}) {order}", arguments)
    )


@query(remote=Remote(rows=Scope.STUDENT | Scope.ANY_COURSE, where=_is_own_thread))
def get_thread(db: Database, number: int) -> list[ThreadRow]:
    """Return a thread by ID, or no rows."""
    return fetch_rows(ThreadRow, db.execute(f"{_THREADS} WHERE q.question = ?", (number,)))


@query
def list_last_student_posts(db: Database, questions: Numbers) -> list[PostRow]:
    """Return the student's newest post in each of these threads that has one."""
    newest = "SELECT max(n.position) FROM school_posts n WHERE n.question = o.question AND NOT n.staff"
    return _select_posts(db, f"o.question IN {id_list_sql(questions)} AND o.position = ({newest})")


@query
def list_posts_in(db: Database, questions: Numbers) -> list[PostRow]:
    """Return the posts that follow the opening questions of these threads, oldest first."""
    return _select_posts(db, f"o.question IN {id_list_sql(questions)}")


def _select_posts(db: Database, where: str, *arguments: int) -> list[PostRow]:
    sql = f"""
        SELECT o.*, {ITEM_COLUMNS}, ei.course, ei.assignment, p.name
        FROM school_posts o {join_item("o.post")} JOIN school_people p ON p.person = o.author
        WHERE {where} ORDER BY o.position"""
    return fetch_rows(PostRow, db.execute(sql, arguments))


@query(remote=Remote(rows=Scope.ANY_COURSE, where=_is_own_thread))
def list_posts(db: Database, question: int) -> list[PostRow]:
    """Return the posts that follow a thread's opening question, oldest first."""
    return _select_posts(db, "o.question = ?", question)


_FOR_PERSON = """(
    EXISTS (SELECT 1 FROM school_enrolments e
        WHERE e.course = w.course AND e.student = :person AND e.active AND e.timestamp <= w.timestamp)
    OR EXISTS (SELECT 1 FROM school_threads q WHERE q.question = w.question AND q.student = :person))"""
"""Matches class answers posted while the person was enrolled, or in answer to their own question."""
_PERSON_PREFILTER = """(
    w.course IN (SELECT e.course FROM school_enrolments e WHERE e.student = :person AND e.active)
    OR w.question IN (SELECT q.question FROM school_threads q WHERE q.student = :person))"""
"""Avoids scanning the answers of unrelated courses."""
_SEEN = (
    "(SELECT d.timestamp FROM school_class_answers_seen d WHERE d.answer = w.answer AND d.student = :person)"
)


@query(remote=Remote("person", rows=Scope.ANY_COURSE, arguments=Scope.ANY_COURSE, where=_sees_answer))
def list_class_answers(db: Database, course: int, person: int) -> list[ClassAnswerRow]:
    """Return a course's class answers with `person`'s read status, newest first."""
    cursor = db.execute(
        f"""
        SELECT w.*, c.title AS course_title, coalesce(r.title, '') AS assignment_title, p.name,
            {_SEEN} AS seen, {_FOR_PERSON} AND {_SEEN} IS NULL AS new
        FROM school_class_answers w
        JOIN school_courses k ON k.course = w.course
        JOIN school_revisions c ON c.revision = k.revision
        JOIN school_people p ON p.person = w.author
        LEFT JOIN school_assignments a ON a.assignment = w.assignment
        LEFT JOIN school_revisions r ON r.revision = a.revision
        WHERE w.course = :course ORDER BY w.position DESC
        """,
        {"course": course, "person": person},
    )
    return fetch_rows(ClassAnswerRow, cursor)


class WithdrawnAnswerRow(Row):
    """A withdrawn class answer, which was posted at ``timestamp`` (Unix ms)."""

    answer: int
    title: str
    author_name: str
    timestamp: int


@query
def list_withdrawn_answers(db: Database, course: int) -> list[WithdrawnAnswerRow]:
    """Return a course's withdrawn class answers, except erased ones, oldest first."""
    sql = """
        SELECT w.answer, w.title, w.timestamp, p.name AS author_name
        FROM school_withdrawn_answers w CROSS JOIN school_people p ON p.person = w.author
        WHERE w.course = ? AND w.position NOT IN (SELECT position FROM school_erased) ORDER BY w.position"""
    return fetch_rows(WithdrawnAnswerRow, db.execute(sql, (course,)))


@query
def list_unanswered_counts(db: Database, person: int) -> list[UnansweredRow]:
    """Count the unanswered threads in each course that a person teaches, longest waiting first."""
    return fetch_rows(
        UnansweredRow,
        db.execute(
            f"""
            SELECT k.course, count(*) AS unanswered
            FROM school_staff f
            JOIN school_courses k ON k.course = f.course AND NOT k.archived
            JOIN school_threads q ON q.course = k.course AND q.waiting IS NOT NULL AND NOT q.resolved
            WHERE f.person = ? AND {teaches_student_sql("q.student")}
            GROUP BY k.course ORDER BY min(q.waiting), k.course
            """,
            (person,),
        ),
    )


@query(remote=Remote("student", rows=Scope.ANY_COURSE, where=_sees_reply))
def list_unread_replies(db: Database, student: int) -> list[ReplyRow]:
    """Return a student's unread messages from staff and class answers, newest first."""
    cursor = db.execute(
        f"""
        SELECT u.item, u.to_class, u.course, c.title AS course_title,
            coalesce(r.title, '') AS assignment_title, u.question,
            u.title, p.name, u.timestamp
        FROM (
            SELECT o.post AS item, 0 AS to_class, q.course, q.assignment, q.question, '' AS title,
                o.author, o.timestamp, o.position
            FROM school_threads q JOIN school_posts o ON o.question = q.question
            WHERE q.student = :person AND o.staff AND o.seen IS NULL
            UNION ALL
            SELECT q.question, 0, q.course, q.assignment, q.question, '', q.author, q.timestamp, q.position
            FROM school_threads q WHERE q.student = :person AND {_UNREAD_OPENING}
            UNION ALL
            SELECT w.answer, 1, w.course, w.assignment,
                (SELECT q.question FROM school_threads q
                    WHERE q.question = w.question AND q.student = :person),
                w.title, w.author, w.timestamp, w.position
            FROM school_class_answers w
            WHERE {_PERSON_PREFILTER} AND {_FOR_PERSON} AND {_SEEN} IS NULL
        ) u
        JOIN school_courses k ON k.course = u.course
        JOIN school_revisions c ON c.revision = k.revision
        JOIN school_people p ON p.person = u.author
        LEFT JOIN school_assignments a ON a.assignment = u.assignment
        LEFT JOIN school_revisions r ON r.revision = a.revision
        WHERE NOT k.archived ORDER BY u.position DESC
        """,
        {"person": student},
    )
    return fetch_rows(ReplyRow, cursor)


@query
def get_message_counts(db: Database, person: int) -> list[MessageCountsRow]:
    """Return one row with a person's numbers of unanswered threads and unread replies."""
    waiting = sum(row.unanswered for row in list_unanswered_counts(db, person))
    return [MessageCountsRow(waiting, len(list_unread_replies(db, person)))]

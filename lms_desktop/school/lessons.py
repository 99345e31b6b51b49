"""What a teacher puts on the students' screens during a lesson: an item of the course, and polls.

A poll is a question that is answered at once and never graded. Every computer can read a `LessonPoll`, so it
has no names, no totals and, until the teacher reveals it, no key. The key and the totals are in
its `PollNotes`. Answers stay out of the log: see `client.lessons.answers`.

Each poll has a slot of its own, and the one with the highest slot is current. A late Reveal, from a colleague
or from an outbox, therefore cannot replace a newer question.
"""

from enum import IntEnum
from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.assessment.items import AnyBody, QuizItem
from lms_desktop.assessment.prompts import PARTS, ItemPrompt, Line
from lms_desktop.i18n import N_
from lms_desktop.school.encrypted_items import EVERYONE, is_live_sql
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.queries import fetch_rows, query
from lms_desktop.school.quizzes.quizzes import list_running_exams
from lms_desktop.school.records import (
    RECORDS_SQL,
    Readers,
    RecordBlob,
    RecordContent,
    RecordPolicy,
    RecordRow,
    RecordSave,
)
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.rules import CommandContext, active_rules_version
from lms_desktop.school.schema import Database, Timestamp, Title
from lms_desktop.wire import Count, Record, Since

MAX_POLLS: Final = 20_000
MAX_DELAY_MS: Final = 5 * 60_000
"""A step that waited longer than this for a quorum is never shown, because the class has moved on."""
ANSWER_TOPIC: Final = "poll-answer"
ANSWER_TTL_S: Final = 86_400
MAX_ALSO_IN_TIME: Final = 2_000
MAX_ROUND_QUESTIONS: Final = 50
"""Each answer takes one of its student's 512 latest values for a day, and their autosaves need those too."""
MAX_COUNTDOWN_S: Final = 600
MAX_INLINE_ROUND_BYTES: Final = 50_000


def answer_slot(course: int) -> bytes:
    """Return the slot of the latest values that answer a course's polls. Poll IDs repeat between courses."""
    return str(course).encode()


class ShownItem(RecordContent):
    """The item of the plan that the class should open, or 0 for none.

    Attributes:
        earlier_work: The ID of the last assignment or quiz that the lesson showed before it, or 0.
    """

    TYPE = "shown-item"
    EDITABLE = False
    POLICY = RecordPolicy(
        N_("Item shown to the class"),
        Changes.LESSON,
        readers=Readers.EVERYONE,
        versions=1,
        max_slots=1,
        audited=False,
        since=3,
    )

    plan_id: Count
    shown_at: Timestamp
    earlier_work: Annotated[Count, Since(4)] = 0


class PollState(IntEnum):
    """Only an open poll takes answers. Students do not see a closed one."""

    OPEN = 0
    REVEALED = 1
    CLOSED = 2


class RoundPlace(Record):
    """Where a poll stands in a round. It does not name the quiz, which may be a draft.

    Attributes:
        round: The slot of the `QuestionRound`. It is no higher than the ID of any of the round's polls.
        number: From 1 to `length`.
        seconds: The countdown, or 0 for none.
        is_over: The teacher has ended the round here, and the screens show its result.
    """

    SINCE = 4

    round: Count
    number: Annotated[int, Meta(ge=1, le=MAX_ROUND_QUESTIONS)]
    length: Annotated[int, Meta(ge=1, le=MAX_ROUND_QUESTIONS)]
    seconds: Annotated[int, Meta(ge=0, le=MAX_COUNTDOWN_S)] = 0
    is_over: bool = False


RoundItems = Annotated[tuple[QuizItem, ...], Meta(max_length=MAX_ROUND_QUESTIONS)]


class QuestionRound(RecordContent):
    """A round's own copy of its questions and keys, so that editing the quiz does not change it.

    The encoded `RoundItems` are stored inline or, if large, in `blob`. Only instructors can read them.
    """

    TYPE = "question-round"
    EDITABLE = False
    POLICY = RecordPolicy(
        N_("Round of questions to the class"),
        Changes.NOTHING,
        versions=1,
        max_slots=MAX_POLLS,
        audited=False,
        since=4,
    )

    title: Title
    inline: Annotated[bytes, Meta(max_length=MAX_INLINE_ROUND_BYTES)] = b""
    blob: RecordBlob | None = None


class LessonPoll(RecordContent):
    """A question to the room. Its slot is its ID, which is higher than that of any earlier poll.

    Attributes:
        prompt: It has one field and no images. Its text is empty if the question was spoken.
        repeats: The ID of the poll that this one asks again, or 0.
        key: Set only once the poll has been revealed.
        blob: The encoded images of the prompt.
        ended_at: When the teacher revealed or closed it, or None. Later answers do not count, because the
            projector can show the key before a student's computer hears of that.
        also_in_time: The times of the answers that the teacher's computer already had at `ended_at`, although
            their students' clocks put them later. None in a school whose rules predate it.
    """

    TYPE = "lesson-poll"
    EDITABLE = False
    POLICY = RecordPolicy(
        N_("Question to the class"),
        Changes.LESSON,
        readers=Readers.EVERYONE,
        versions=1,
        max_slots=MAX_POLLS,
        audited=False,
        since=3,
    )

    prompt: ItemPrompt
    asked_at: Timestamp
    state: PollState = PollState.OPEN
    repeats: Count = 0
    key: AnyBody | None = None
    blob: RecordBlob | None = None
    ended_at: Timestamp | None = None
    also_in_time: Annotated[
        Annotated[tuple[Timestamp, ...], Meta(max_length=MAX_ALSO_IN_TIME)] | None, Since(4)
    ] = None
    round: Annotated[RoundPlace | None, Since(4)] = None

    @classmethod
    def is_outdated(cls, db: Database, command: RecordSave, ctx: CommandContext) -> bool:
        """Let the first of two crossing steps win. The second could publish a key or change verdicts.

        A step's only part is the version of the course's latest poll that its author saw. One sign-in's steps
        do not cross: they are in order, although a computer does not show those that wait in its outbox.
        This is no rejection, because two countdowns cross at every question, and each would leave a notice.
        """
        if not command.parts or active_rules_version(db) < 4:
            return False
        sql = f"""
            SELECT d.item, i.client_session FROM school_records d CROSS JOIN school_items i ON i.item = d.item
            WHERE d.course = ? AND d.type = ? AND d.assignment = 0 AND d.student = 0 AND {is_live_sql("i")}
            ORDER BY d.slot DESC LIMIT 1"""
        return any(
            item not in command.parts and client_session != ctx.client_session
            for item, client_session in db.execute(sql, (command.course, cls.TYPE))
        )


class PollTotals(Record):
    """The anonymous result of a poll. It has no typed text, which erasure could not find.

    Attributes:
        correct: How many answers were right, or None without a key.
        options: How many students chose each option.
        numbers: The most common numbers, each with how many students gave it.
    """

    answered: Count = 0
    correct: Count | None = None
    options: Annotated[tuple[Count, ...], PARTS] = ()
    numbers: Annotated[tuple[tuple[Line, Count], ...], Meta(max_length=20)] = ()


class PollNotes(RecordContent):
    """What only instructors know of the poll whose ID is the slot. The totals outlast the answers."""

    TYPE = "poll-notes"
    EDITABLE = False
    POLICY = RecordPolicy(
        N_("Results of a question to the class"),
        Changes.LESSON,
        versions=1,
        max_slots=MAX_POLLS,
        audited=False,
        since=3,
    )

    key: AnyBody | None = None
    totals: PollTotals | None = None


def _list_steps(db: Database, course: int, since: int) -> list[RecordRow]:
    sql = f"""{RECORDS_SQL}
        WHERE d.item = (
            SELECT item FROM school_records
            WHERE course = :course AND type = :type AND assignment = 0 AND student = 0
            ORDER BY slot DESC, position DESC LIMIT 1)
        AND {is_live_sql("ei")} AND d.edited_at >= :since AND ei.timestamp - d.edited_at <= {MAX_DELAY_MS}
        AND NOT EXISTS (
            SELECT 1 FROM school_lesson_ends l
            JOIN school_staff f ON f.course = l.course AND f.person = l.author AND f."group" = 0
            WHERE l.course = :course AND (l.timestamp, l.position) > (d.edited_at, d.position))"""
    params = {"course": course, "since": since, "recipient": EVERYONE, "group": 0}
    return [
        row
        for kind in (ShownItem, LessonPoll)
        for row in fetch_rows(RecordRow, db.execute(sql, params | {"type": kind.TYPE}))
    ]


@query
def list_lesson_steps(db: Database, course: int, since: int) -> list[RecordRow]:
    """Return a course's current `ShownItem` and `LessonPoll`, if saved from `since` (Unix ms) on.

    An instructor's End lesson takes down everything that came before it.
    """
    return _list_steps(db, course, since)


@query(remote=Remote("student", rows=Scope.OWN_WORK))
def list_own_lesson_steps(db: Database, student: int, since: int) -> list[RecordRow]:
    """Return the `list_lesson_steps` of all of a student's courses, or nothing while they take an exam."""
    sql = """
        SELECT course FROM school_enrolments JOIN school_courses USING (course)
        WHERE student = ? AND active AND NOT archived"""
    courses = [course for (course,) in db.execute(sql, (student,))]
    rows = [row for course in courses for row in _list_steps(db, course, since)]
    return [] if rows and list_running_exams(db, student) else rows


@query(remote=Remote("reader", rows=Scope.OWN_WORK, arguments=Scope.COURSE))
def list_round_polls(db: Database, reader: int, course: int, round_id: int, after: int) -> list[RecordRow]:
    """Return the polls from a round's start on that were saved after a log index, or none in an exam."""
    sql = f"""{RECORDS_SQL}
        WHERE d.course = :course AND d.type = :type AND d.assignment = 0 AND d.student = 0
            AND d.slot >= :round AND d.position > :after AND {is_live_sql("ei")}
        ORDER BY d.slot"""
    params = {"course": course, "type": LessonPoll.TYPE, "round": round_id, "after": after}
    rows = fetch_rows(RecordRow, db.execute(sql, params | {"recipient": EVERYONE, "group": 0}))
    return [] if rows and list_running_exams(db, reader) else rows


@query
def list_recent_polls(db: Database, course: int, count: int) -> list[RecordRow]:
    """Return a course's latest `count` polls, newest first."""
    sql = f"""{RECORDS_SQL}
        WHERE d.course = :course AND d.type = :type AND d.assignment = 0 AND d.student = 0
            AND {is_live_sql("ei")}
        ORDER BY d.slot DESC LIMIT :count"""
    params = {"course": course, "type": LessonPoll.TYPE, "count": count, "recipient": EVERYONE, "group": 0}
    return fetch_rows(RecordRow, db.execute(sql, params))

"""A course's question bank and unpublished quizzes. Only its instructors can decrypt them."""

from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.assessment.items import QuizItem
from lms_desktop.assessment.quiz import MAX_BANK_ITEMS, QuizPlan
from lms_desktop.i18n import N_
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.records import Readers, RecordBlob, RecordContent, RecordPolicy, Writers
from lms_desktop.school.schema import Numbers, Points, Text, Timestamp, Title
from lms_desktop.wire import Count, Record, Since

MAX_BANK_BATCHES: Final = 2 * MAX_BANK_ITEMS
MAX_QUIZ_DRAFTS: Final = 500
MAX_REVEALED_IDS: Final = 3_000
MAX_INLINE_BYTES: Final = 30_000


class BankRevision(Record):
    """One version of a question. The highest version of each ID counts, and `item` None deletes it."""

    question: Count
    version: Count
    item: QuizItem | None


BankRevisions = Annotated[tuple[BankRevision, ...], Meta(max_length=MAX_BANK_ITEMS)]


class BankBatch(RecordContent):
    """The changes to a question bank from one edit or one whole import.

    The encoded `BankRevisions` are stored inline or, if large, in `blob`.

    Batches are immutable and have random slots. Their order does not matter, so instructors who edit
    different questions never conflict.
    """

    TYPE = "question-batch"
    EDITABLE = False
    POLICY = RecordPolicy(
        label=N_("Question bank"),
        changes=Changes.ASSIGNMENTS,
        writers=Writers.INSTRUCTORS,
        readers=Readers.STAFF,
        versions=1,
        copied=True,
        max_slots=MAX_BANK_BATCHES,
    )

    inline: Annotated[bytes, Meta(max_length=MAX_INLINE_BYTES)] = b""
    blob: RecordBlob | None = None


class QuizDraft(RecordContent):
    """A quiz as its author edits it. It is kept after publishing, for retakes and course copies.

    The record's slot is the quiz's ID in the course plan. A quiz that has been scheduled or unpublished also
    has an ordinary draft in that entry of the plan. The ordinary draft is built from this record, and holds
    the quiz's stable ID, overrides and schedule.

    Attributes:
        published_as: The assignment that it last became, or 0. Publishing on a schedule does not set it.
        points: The points possible to which scores are scaled, or 0 for the sum of the questions.
        students: Whom it will be assigned to, if `selected_only`.
        was_readable: It has been unpublished, and students could read its questions before.
        scheduled_at: When the quiz was to be published (Unix ms), if this version was saved in order to
            schedule it. It reveals an edit by someone who did not know of the schedule.
    """

    TYPE = "quiz-draft"
    POLICY = RecordPolicy(
        label=N_("Quiz draft"),
        changes=Changes.ASSIGNMENTS,
        writers=Writers.INSTRUCTORS,
        readers=Readers.STAFF,
        versions=1,
        copied=True,
        max_slots=MAX_QUIZ_DRAFTS,
    )

    title: Title
    text: Text = ""
    due: Timestamp = 0
    plan: QuizPlan = QuizPlan()
    published_as: Count = 0
    points: Points = 0
    selected_only: bool = False
    students: Numbers = ()
    opens: Timestamp | None = None
    closes: Timestamp | None = None
    is_on_paper: bool = False
    was_readable: bool = False
    scheduled_at: Annotated[Timestamp | None, Since(2)] = None


class RevealedQuestions(RecordContent):
    """The bank IDs of questions whose answers students got from a practice quiz that was then unpublished.

    Slots are random, and a large quiz takes several. A course copy has other students, so it omits these.
    """

    TYPE = "revealed-questions"
    EDITABLE = False
    OUTLIVES_AUTHOR = True
    POLICY = RecordPolicy(
        label=N_("Questions revealed by a practice quiz"),
        changes=Changes.ASSIGNMENTS,
        writers=Writers.INSTRUCTORS,
        readers=Readers.STAFF,
        versions=1,
    )

    title: Title
    questions: Annotated[tuple[Count, ...], Meta(max_length=MAX_REVEALED_IDS)]

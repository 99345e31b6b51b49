"""The encrypted records that belong to a published quiz."""

from typing import Annotated, Final, Literal

from msgspec import Meta

from lms_desktop.assessment.attempt_scores import ResponseMark
from lms_desktop.i18n import N_
from lms_desktop.school.courses.assignments import assignment_kind
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.quizzes.open_practice import corrects_open_practice
from lms_desktop.school.records import Readers, RecordBlob, RecordContent, RecordPolicy, Writers
from lms_desktop.school.remote import Viewer
from lms_desktop.school.schema import Hash
from lms_desktop.wire import Count, Record

MAX_EXTRA_PERCENT: Final = 300
MAX_EXTRA_TIME_CHANGES: Final = 20
MAX_CHECKPOINT_BYTES: Final = 52_000
"""A checkpoint must fit in one command. Larger answers are only autosaved until they are submitted."""
MAX_INLINE_REVIEW_BYTES: Final = 24_000
"""A student's results are stored in the log up to this size, and otherwise in a blob."""


class QuizAnswerKey(RecordContent):
    """A quiz's answer key (an encoded `QuizKey`), and the encryption key of its questions.

    The random seed of each attempt is derived from that encryption key.
    """

    TYPE = "quiz-answer-key"
    POLICY = RecordPolicy(
        label=N_("Answer key"),
        changes=Changes.QUIZZES,
        writers=Writers.INSTRUCTORS,
        readers=Readers.ASSISTANTS,
    )

    blob: RecordBlob
    content_key: Hash


class PracticeKey(RecordContent):
    """A practice quiz's corrected `QuizKey`. Students use it instead of the one that was published."""

    TYPE = "practice-key"
    REMOTE = True
    POLICY = RecordPolicy(
        label=N_("Corrected practice quiz"),
        changes=Changes.QUIZZES,
        writers=Writers.INSTRUCTORS,
        readers=Readers.EVERYONE,
        versions=2,
    )

    blob: RecordBlob

    @classmethod
    def is_remote_for(cls, viewer: Viewer, assignment: int, slot: int) -> bool:
        return corrects_open_practice(viewer, assignment, slot)


class ExamKey(RecordContent):
    """The key that decrypts an exam's questions. Students receive it when staff start the exam for them."""

    TYPE = "exam-key"
    EDITABLE = False
    POLICY = RecordPolicy(
        label=N_("Exam questions"),
        changes=Changes.QUIZZES,
        writers=Writers.INSTRUCTORS,
        readers=Readers.RELEASED,
    )

    key: Hash


class QuizReleaseState(RecordContent):
    """How the results of a graded quiz on computers reach its students. Every staff member's app follows it.

    Attributes:
        is_automatic: A score is released as soon as its attempt is fully marked.
        answers: While they are "held", results are stored without the answer key, so that a release cannot
            disclose it. They are "shown" once that has ended. See `client.grading.quizzes.quiz_end`.
    """

    TYPE = "quiz-release-state"
    EDITABLE = False
    POLICY = RecordPolicy(
        label=N_("Release of quiz scores"),
        changes=Changes.QUIZZES,
        writers=Writers.GRADERS,
        readers=Readers.EVERYONE,
        versions=1,
        audited=False,
        since=3,
    )

    is_automatic: bool = False
    answers: Literal["never held", "held", "shown"] = "never held"

    @property
    def holds_answers(self) -> bool:
        return self.answers == "held"


ExtraPercent = Annotated[int, Meta(ge=0, le=MAX_EXTRA_PERCENT)]


class EarlierExtraTime(Record):
    """The extra time that a student had ``until`` a time (Unix ms)."""

    percent: ExtraPercent
    until: Count


class ExtraTime(RecordContent):
    """A student's extra time in all quizzes of a course, as a percentage.

    Every student in the class gets such a record, so its existence does not reveal who has extra time.

    Attributes:
        earlier: The previous percentages, oldest first. They are kept so that a change does not alter the
            lateness of past attempts.
    """

    TYPE = "extra-time"
    REMOTE = True
    POLICY = RecordPolicy(
        label=N_("Extra time"),
        changes=Changes.QUIZZES,
        per_student=True,
        writers=Writers.INSTRUCTORS,
        readers=Readers.STUDENT,
        audited=False,
    )

    percent: ExtraPercent
    earlier: Annotated[tuple[EarlierExtraTime, ...], Meta(max_length=MAX_EXTRA_TIME_CHANGES)] = ()

    @property
    def padding_size(self) -> int:
        """An upper bound on the encoded size that is the same for every student."""
        return 16 * (MAX_EXTRA_TIME_CHANGES + 1)

    def changed_to(self, percent: int, now: int) -> ExtraTime:
        """Return the record for a new percentage from `now` (Unix ms). Only the latest changes are kept."""
        if percent == self.percent:
            return self
        earlier = (*self.earlier, EarlierExtraTime(self.percent, now))
        return ExtraTime(percent, earlier[-MAX_EXTRA_TIME_CHANGES:])

    def highest_percent(self, start: int, end: int) -> int:
        """Return the highest percentage of extra time that the student had between two Unix times in ms."""
        highest = 0
        for period in self.earlier:
            if period.until > start:
                highest = max(highest, period.percent)
            if period.until > end:
                return highest
        return max(highest, self.percent)


class AttemptCheckpoint(RecordContent):
    """A signed autosave of the student's open attempt, copied into the log so that every computer has it.

    The command links the uploaded files, which are kept until the attempt is submitted.
    """

    TYPE = "attempt-checkpoint"
    POLICY = RecordPolicy(
        label=N_("Saved quiz answers"),
        changes=Changes.NOTHING,
        per_student=True,
        writers=Writers.STUDENT,
        readers=Readers.STUDENT,
        versions=2,
        max_slots=1,
        audited=False,
    )

    autosave: Annotated[bytes, Meta(max_length=MAX_CHECKPOINT_BYTES)]


class QuizMark(RecordContent):
    """A grader's points and comment for one quiz response. The record's slot is a keyed hash of the response.

    A student can make two such hashes collide, so `item` names the question too.
    """

    TYPE = "quiz-mark"
    POLICY = RecordPolicy(
        label=N_("Points for a quiz answer"),
        changes=Changes.GRADES,
        per_student=True,
        writers=Writers.GRADERS,
        audited=False,
    )

    item: Count
    mark: ResponseMark

    @property
    def padding_size(self) -> int:
        """An upper bound on the encoded size that does not depend on the points."""
        return len(self.mark.comment.encode()) + 32


class QuizReview(RecordContent):
    """The results of the quiz attempt that counts for a student's grade.

    They are stored inline or, if large, in `blob`, and `digest` is their hash.

    For a quiz on paper, `script` is the `page_digest` of the scanned pages that were scored. The results are
    released only together with those pages.
    """

    TYPE = "quiz-review"
    EDITABLE = False
    REMOTE = True
    POLICY = RecordPolicy(
        label=N_("Quiz results"),
        changes=Changes.GRADES,
        per_student=True,
        writers=Writers.GRADERS,
        readers=Readers.WITH_GRADE,
        versions=2,
        max_slots=1,
        audited=False,
    )

    digest: Hash
    inline: Annotated[bytes, Meta(max_length=MAX_INLINE_REVIEW_BYTES)] = b""
    blob: RecordBlob | None = None
    padded_size: Annotated[int, Meta(ge=0, le=MAX_INLINE_REVIEW_BYTES)] = 0
    script: Count = 0

    @classmethod
    def is_remote_for(cls, viewer: Viewer, assignment: int, slot: int) -> bool:
        """Return whether students may read these results from home, which is so only for a quiz on paper.

        A quiz that is taken on a school computer is also reviewed only there.
        """
        return assignment_kind(viewer.db, assignment).can_review_at_home

    @property
    def padding_size(self) -> int:
        """A size that does not depend on which answers were correct."""
        return max(self.padded_size, super().padding_size)

"""The results of a student's practice, from which apps derive their mastery of each skill.

Each batch of results is an immutable record with a random slot and a fixed size, so the batches form a
grow-only set. One record with the current state would lose an update whenever two computers saved at once.
One record per skill would show every node which skills a student repeats, and so which they got wrong.

The student's app has the answer key and reports its own results, so they must never be used for grades.
"""

from typing import Annotated, Final

from msgspec import Meta

from lms_desktop.i18n import N_
from lms_desktop.school.encrypted_items import is_live_sql
from lms_desktop.school.outcomes import Changes
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.records import Readers, RecordContent, RecordPolicy, Writers
from lms_desktop.school.remote import Remote, Scope
from lms_desktop.school.schema import Database, Timestamp
from lms_desktop.wire import Count, Number, Record

MAX_SKILL_LENGTH: Final = 200
PADDED_RESULTS_BYTES: Final = 2_047
"""The size to which every batch of results is padded. With the padding marker, it is exactly 2 KiB."""


class PracticeResult(Record):
    """What a student's first try at one question shows about one of its skills.

    Attributes:
        item: The index of the question in the quiz.
        time: When the question was asked or answered, according to the student's computer.
        is_self_marked: The student, not the answer key, decided `is_correct`.
    """

    skill: Annotated[str, Meta(min_length=1, max_length=MAX_SKILL_LENGTH)]
    quiz: Number
    item: Count
    time: Timestamp
    is_correct: bool
    is_self_marked: bool = False


class PracticeResults(RecordContent):
    """A batch of results. Each has a random slot and is never edited, so concurrent writers lose nothing."""

    TYPE = "practice-results"
    REMOTE = True
    STUDENT_RESTORABLE = True
    POLICY = RecordPolicy(
        label=N_("Practice results"),
        changes=Changes.TUTOR,
        per_student=True,
        writers=Writers.STUDENT,
        readers=Readers.STUDENT,
        versions=1,
        max_slots=2_000,
        audited=False,
        allows_archived=True,
    )

    results: Annotated[tuple[PracticeResult, ...], Meta(max_length=PADDED_RESULTS_BYTES)]

    @property
    def padding_size(self) -> int:
        """A constant, so that the ciphertext's length reveals nothing about the skills or the answers."""
        return PADDED_RESULTS_BYTES


class PractisedCourseRow(Row):
    """A course in which a student has results. The other fields change whenever those do.

    Attributes:
        batches: How many batches of results there are.
        position: The log index of the newest.
    """

    course: int
    batches: int
    position: int


@query(remote=Remote("student", rows=Scope.COURSE))
def list_practised_courses(db: Database, student: int) -> list[PractisedCourseRow]:
    """Return the courses in which a student has results, so that a phone downloads those only if new."""
    sql = f"""
        SELECT e.course, count(*) AS batches, max(d.position) AS position FROM school_enrolments e
        CROSS JOIN school_records d
            ON d.course = e.course AND d.type = ? AND d.assignment = 0 AND d.student = e.student
        CROSS JOIN school_items i ON i.item = d.item
        WHERE e.student = ? AND e.active AND {is_live_sql("i")} GROUP BY e.course"""
    return fetch_rows(PractisedCourseRow, db.execute(sql, (PracticeResults.TYPE, student)))

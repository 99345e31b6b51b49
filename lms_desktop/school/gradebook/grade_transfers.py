"""The records that carry a student's grades to another course: the old course's offer, and the answer.

An offer changes no grade. An instructor of the new course enters and signs the grades that they accept.
"""

from typing import Annotated

from msgspec import Meta

from lms_desktop.i18n import N_
from lms_desktop.school.courses.courses import is_enrolled
from lms_desktop.school.encrypted_items import is_live_sql
from lms_desktop.school.outcomes import Changes, Outcome
from lms_desktop.school.people.people import NAME_ORDER_SQL
from lms_desktop.school.queries import Row, fetch_rows, query
from lms_desktop.school.quizzes.quiz_records import MAX_EXTRA_PERCENT
from lms_desktop.school.records import Readers, RecordContent, RecordPolicy, RecordSave
from lms_desktop.school.rules import CommandContext, require
from lms_desktop.school.schema import Database, Number, Numbers, Points, Title, length_range
from lms_desktop.wire import MAX_ARRAY_ITEMS, Record


class OfferedGrade(Record):
    """A released grade after any late penalty, in hundredths. ``points`` is None for an exemption.

    ``missing`` marks the zero that the grading scheme counts for missing work.
    """

    item: Number
    title: Title
    points: Points | None
    maximum: Points
    missing: bool = False


class TransferOffer(RecordContent):
    """A student's grades and extra time for quizzes, offered to the course that the student is moving to.

    The record's slot is that course's ID. A new offer replaces the previous one.
    """

    TYPE = "transfer-offer"
    EDITABLE = False
    POLICY = RecordPolicy(
        N_("Grade transfer offer"),
        Changes.GRADES | Changes.COURSES,  # Windows ignore other kinds of change in other people's courses.
        per_student=True,
        readers=Readers.OTHER_COURSE,
        versions=1,
    )

    grades: Annotated[tuple[OfferedGrade, ...], length_range(0, MAX_ARRAY_ITEMS)]
    extra_percent: Annotated[int, Meta(ge=0, le=MAX_EXTRA_PERCENT)] = 0

    @property
    def padding_size(self) -> int:
        """The padded size in bytes, which depends only on the titles."""
        return sum(len(grade.title.encode()) + 40 for grade in self.grades) + 16

    @classmethod
    def validate(cls, db: Database, command: RecordSave, ctx: CommandContext) -> None:
        """Disclose grades only to another course that the student takes."""
        require(command.slot != command.course and command.assignment is None, Outcome.INVALID)
        require(is_enrolled(db, command.slot, command.address.student), Outcome.NOT_A_STUDENT)


class MappedItem(Record):
    """The IDs of an offered grade item and of the column that receives it."""

    source: Number
    target: Number


class TransferMapping(RecordContent):
    """Maps a transferring student's grades to the columns of their new course's gradebook.

    The record's slot is the old course's ID. The mapping is saved before the first grade is copied, so that
    an interrupted transfer cannot resume by putting a grade in a second column.
    """

    TYPE = "transfer-mapping"
    EDITABLE = False
    POLICY = RecordPolicy(N_("Accepted grade transfer"), Changes.GRADES, per_student=True, versions=1)

    items: Annotated[tuple[MappedItem, ...], length_range(0, MAX_ARRAY_ITEMS)]


class OfferClosed(RecordContent):
    """Marks an offer of a student's grades from another course as dealt with.

    The record's slot is the offer's ID. The student's grade history shows ``grades`` as transferred.
    """

    TYPE = "offer-closed"
    EDITABLE = False
    POLICY = RecordPolicy(
        N_("End of a grade transfer"), Changes.GRADES, per_student=True, readers=Readers.RELEASED, versions=1
    )

    grades: Numbers


class OfferRow(Row):
    """An open offer from the course ``source`` to ``course``."""

    offer: int
    source: int
    source_title: str
    course: int
    course_title: str
    student: int
    name: str
    author_name: str
    timestamp: int


@query
def list_open_offers(db: Database, person: int) -> list[OfferRow]:
    """Return the unanswered and unfinished offers for an instructor's current students, by name."""
    sql = f"""
        SELECT d.item AS offer, d.course AS source, r.title AS source_title, c.course,
            t.title AS course_title, d.student, p.name, a.name AS author_name, i.timestamp
        FROM school_staff s
        CROSS JOIN school_item_recipients k ON k.recipient = s.course
        CROSS JOIN school_records d ON d.item = k.item AND d.type = :offer
        JOIN school_items i ON i.item = d.item AND {is_live_sql("i")}
        JOIN school_courses c ON c.course = s.course AND NOT c.archived
        JOIN school_revisions t ON t.revision = c.revision
        JOIN school_courses o ON o.course = d.course
        JOIN school_revisions r ON r.revision = o.revision
        JOIN school_enrolments e ON e.course = s.course AND e.student = d.student AND e.active
        JOIN school_people p ON p.person = d.student
        JOIN school_people a ON a.person = i.author
        WHERE s.person = :person AND s."group" = 0 AND NOT EXISTS (
            SELECT 1 FROM school_records x WHERE x.course = s.course AND x.type = :closed AND x.assignment = 0
                AND x.student = d.student AND x.slot = d.item)
        ORDER BY {NAME_ORDER_SQL}, d.position"""
    arguments = {"offer": TransferOffer.TYPE, "closed": OfferClosed.TYPE, "person": person}
    return fetch_rows(OfferRow, db.execute(sql, arguments))

"""Loads an assignment or quiz, whether it is new, a draft or published."""

from dataclasses import dataclass
from typing import Final, Self, cast

from msgspec.structs import replace

from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.drafts import Draft
from lms_desktop.client.courses.file_requirements import PYTHON_FILE
from lms_desktop.client.errors import CannotDecryptError
from lms_desktop.client.quizzes.bank.quiz_drafts import outline
from lms_desktop.client.records import LoadedRecord, load_record
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.courses import assignments
from lms_desktop.school.courses.assignments import Assignment, AssignmentRow, GradingType, SubmissionType
from lms_desktop.school.courses.plan import list_plan_entries
from lms_desktop.school.courses.plan_items import ItemKind, summarise
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.quizzes.bank import QuizDraft

DEFAULT_POINTS: Final = 1000


@dataclass(frozen=True, slots=True)
class Coursework:
    """An assignment or quiz. It has a `row` if it is published, and otherwise a `draft` unless it is new.

    An unpublished quiz has a `quiz_draft`, and a `draft` only once it has been scheduled or unpublished.

    Attributes:
        content: For an unpublished quiz, `points` 0 stands for the sum of its questions.
    """

    course: int
    plan_id: int
    content: Assignment
    is_quiz: bool
    row: AssignmentRow | None = None
    draft: Draft[Assignment] | None = None
    quiz_draft: LoadedRecord[QuizDraft] | None = None

    @classmethod
    def new(cls, session: Session, course: int, plan_id: int, zone: str, kind: ItemKind) -> Self:
        """Return a blank item. A discussion starts ungraded and without a due date."""
        content = Assignment("", "", None, 0, zone, DEFAULT_POINTS if kind is ItemKind.ASSIGNMENT else 0)
        if kind is ItemKind.ASSIGNMENT and session.supports(SubmissionType.TEXT_AND_FILES):
            content = replace(content, submission_type=SubmissionType.TEXT_AND_FILES)
        if kind is ItemKind.DISCUSSION:
            content = replace(
                content,
                due=NO_DUE_DATE,
                grading=GradingType.UNGRADED,
                submission_type=SubmissionType.DISCUSSION,
            )
        return cls(course, plan_id, content, kind is ItemKind.QUIZ)

    @classmethod
    def new_program(cls, session: Session, course: int, plan_id: int, zone: str) -> Self:
        """Return a blank assignment that asks for a Python program."""
        blank = cls.new(session, course, plan_id, zone, ItemKind.ASSIGNMENT).content
        content = replace(blank, submission_type=SubmissionType.FILES, required_files=(PYTHON_FILE,))
        return cls(course, plan_id, content, False)

    @property
    def kind(self) -> ItemKind:
        return ItemKind.QUIZ if self.is_quiz else summarise(self.content).kind

    @property
    def is_new(self) -> bool:
        return not (self.row or self.draft or self.quiz_draft)

    @property
    def record(self) -> int:
        """The current ID of the assignment or its `draft`, or else 0."""
        return self.row.assignment if self.row else self.draft.number if self.draft else 0

    @property
    def stable_id(self) -> int:
        """The ID under which the item's rubric, tests and category are stored. Edits never change it."""
        return self.row.stable_id if self.row else self.draft.row.stable_id if self.draft else self.plan_id

    @property
    def version(self) -> int:
        """The record ID of the command that last saved the item, or 0 if it is new."""
        if self.row:
            return self.row.revision
        return self.quiz_draft.row.item if self.quiz_draft else self.record

    @property
    def scheduled_at(self) -> int | None:
        """When the draft will be published, as Unix time in ms."""
        return self.draft.row.scheduled_at if self.draft else None


async def find_coursework(session: Session, course: int, item: int) -> Coursework | None:
    """Look up an item by its plan ID or current ID. Return None if it has not been saved, or was deleted.

    Raises:
        CannotDecryptError: It is a draft that the user cannot read.
    """
    entries = await session.query(list_plan_entries, course)
    entry = next((entry for entry in entries if item in (entry.plan_id, entry.record)), None)
    if entry is None or entry.record is None:
        return await _find_quiz_draft(session, course, item, None)
    for row in await session.query(assignments.get_assignment, entry.record):
        return Coursework(course, entry.plan_id, row.content, row.quiz is not None, row)
    for draft in await drafts.list_drafts(session, course=course):
        if draft.number == entry.record and isinstance(draft.content, Assignment):
            stored = cast(Draft[Assignment], draft)
            if draft.is_quiz:
                return await _find_quiz_draft(session, course, entry.plan_id, stored)
            return Coursework(course, entry.plan_id, draft.content, False, draft=stored)
    # The draft may have been saved or published meanwhile. Only publication by schedule keeps its ID.
    has_new_id = entry not in await session.query(list_plan_entries, course)
    if has_new_id or await session.query(assignments.get_assignment, entry.record):
        return await find_coursework(session, course, entry.plan_id)
    raise CannotDecryptError(_("Draft not available"), hint=_("Try again when syncing has finished."))


async def _find_quiz_draft(
    session: Session, course: int, plan_id: int, draft: Draft[Assignment] | None
) -> Coursework | None:
    record = await load_record(session, QuizDraft, course=course, slot=plan_id)
    if record is None:
        return None
    return Coursework(course, plan_id, outline(record.content, session.zone), True, None, draft, record)

"""Copy a course to a new term, with its materials, assignments, drafts, tutor settings and comment bank.

The copy has no students, and its creator is its instructor. Drafts stay drafts, solutions become drafts
again, and items published during the term are scheduled for the same point in the new one. Dates shift by
whole days in their own time zone, across daylight saving changes.
"""

import dataclasses
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import timedelta

from msgspec.structs import replace

from lms_desktop.client.batch import BatchResult, wait_for_all
from lms_desktop.client.courses.course import get_course
from lms_desktop.client.courses.dates import shift_by_days, shift_dates, shift_optional
from lms_desktop.client.courses.drafts import (
    Content,
    Draft,
    copy_as_draft,
    get_solved_assignment,
    list_drafts,
)
from lms_desktop.client.courses.placement import Placement
from lms_desktop.client.courses.scheme import load_default_scheme, load_scheme
from lms_desktop.client.courses.versions import list_revisions
from lms_desktop.client.encryption import Recipient, create_key_generation
from lms_desktop.client.errors import (
    CannotDecryptError,
    CommandRejectedError,
    InvalidInputError,
    NodeRequestError,
)
from lms_desktop.client.records import LoadedRecord, load_copyable_records, save_record
from lms_desktop.client.session import CommandRef, Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school import limits
from lms_desktop.school.courses import drafts as school_drafts
from lms_desktop.school.courses.assignments import (
    Assignment,
    AssignmentPublish,
    AssignmentRow,
    list_assignments,
)
from lms_desktop.school.courses.courses import Course, CourseCreate
from lms_desktop.school.courses.materials import (
    Material,
    MaterialPublish,
    MaterialRow,
    Solutions,
    list_materials,
)
from lms_desktop.school.courses.plan import PlanEntryRow, PlanMove, list_plan_entries
from lms_desktop.school.courses.sections import Section, SectionPublish, SectionRow, list_sections
from lms_desktop.school.gradebook.gradebook import CourseScheme, ManualColumn
from lms_desktop.school.grading.comment_bank import BankComment
from lms_desktop.school.machines.lifecycle import get_school
from lms_desktop.school.quizzes.bank import QuizDraft
from lms_desktop.school.records import RecordContent, list_records
from lms_desktop.school.schema import Command, remap_ids
from lms_desktop.school.tutor.tutor import TutorConfigure, TutorSettingRow, list_stored_tutor_settings

SETUP_WINDOW_MS = 24 * 3_600_000
"""Items published this soon after a course's first item are visible in the copy from the start."""


@dataclass(frozen=True, slots=True)
class Visibility:
    """How an item enters the copy.

    Attributes:
        is_draft: Students do not see it at first.
        publish_at: When the draft is published automatically, in ms UTC.
        source: The original, if that is a draft.
        plan_id: The original's plan ID. Keeping it keeps the item's position and the links to it.
    """

    is_draft: bool = False
    publish_at: int | None = None
    source: Draft[Content] | None = None
    plan_id: int | None = None


@dataclass(frozen=True, slots=True)
class CopiedAssignment:
    """An assignment with its dates shifted to the new term.

    Attributes:
        is_dst_adjusted: The due time fell in a daylight saving gap and was moved forward.
        number: Id of the original assignment.
        stable_id: Stable id of the original assignment.
    """

    content: Assignment
    original_due_ms: int
    is_dst_adjusted: bool
    number: int
    stable_id: int
    visibility: Visibility


@dataclass(frozen=True, slots=True)
class CopyPreview:
    """The contents of a planned course copy. Archived items are excluded.

    Attributes:
        tutor: Tutor settings by original assignment id. Key 0 holds the course default.
        unreadable_comments: Number of comment bank entries skipped because they cannot be decrypted.
        records: Rubrics and other records whose policy says that they are copied.
        source: The original course's ID.
        order: The plan IDs of what is copied, in order.
    """

    content: Course
    contents: tuple[tuple[Content, Visibility], ...]
    assignments: tuple[CopiedAssignment, ...]
    tutor: dict[int, TutorSettingRow]
    unreadable_comments: int
    records: tuple[LoadedRecord[RecordContent], ...] = ()
    source: int | None = None
    order: tuple[int, ...] = ()

    @property
    def comments(self) -> tuple[BankComment, ...]:
        """The entries of the comment bank."""
        return tuple(record.content for record in self.records if isinstance(record.content, BankComment))

    @property
    def materials(self) -> tuple[Material, ...]:
        """The materials, excluding section headings."""
        return tuple(content for content, _visibility in self.contents if isinstance(content, Material))

    @property
    def draft_count(self) -> int:
        """The number of items that start as drafts, scheduled or not."""
        assignments = sum(assignment.visibility.is_draft for assignment in self.assignments)
        return assignments + sum(visibility.is_draft for _content, visibility in self.contents)


async def preview_copy(
    session: Session, *, course: int, days: int, setup_ms: int | None = SETUP_WINDOW_MS
) -> CopyPreview:
    """Plan a course copy whose dates are `days` later, without writing anything.

    Args:
        setup_ms: Items published more than this long after the first one are scheduled, or stay drafts if
            their new time has passed. With None, every published item except solutions is visible
            immediately.

    Raises:
        InvalidInputError: The course has not been replicated to this machine.
    """
    original = await get_course(session, course)
    materials = await session.query(list_materials, course, session.person.number)
    assignments = await session.query(list_assignments, course)
    comment_rows = await session.query(list_records, BankComment.TYPE, session.person.number, course)
    entries = await session.query(list_plan_entries, course)
    sections = await session.query(list_sections, course)
    published = _publication_times(entries, sections, materials, assignments)
    plan_ids = {entry.record: entry.plan_id for entry in entries}
    records = await load_course_records(session, course, assignments)
    now = await session.now_ms()
    start = min([now, *(row.published for row in materials), *(row.published for row in assignments)])
    offset = timedelta(days=days)

    def shift(timestamp: int | None) -> int | None:
        return shift_optional(timestamp, offset, session.zone)

    def shift_record(record: LoadedRecord[RecordContent]) -> LoadedRecord[RecordContent]:
        if isinstance(quiz := record.content, QuizDraft):
            return LoadedRecord(record.row, shift_dates(replace(quiz, students=()), offset, session.zone))
        return record

    def get_visibility(row: MaterialRow | AssignmentRow | SectionRow, record: int) -> Visibility:
        plan_id = plan_ids.get(record)
        if get_solved_assignment(row.content) is not None:
            return Visibility(is_draft=True, plan_id=plan_id)
        publish_at = shift_by_days(published[record], days, session.zone)[0]
        if setup_ms is None or published[record] <= start + setup_ms:
            return Visibility(plan_id=plan_id)
        return Visibility(True, publish_at if publish_at > now else None, plan_id=plan_id)

    def copy_assignment(
        content: Assignment, number: int, stable_id: int, visibility: Visibility
    ) -> CopiedAssignment:
        shifted = shift_dates(content, offset, content.zone)
        _due, is_dst_adjusted = shift_by_days(content.due, days, content.zone)
        return CopiedAssignment(shifted, content.due, is_dst_adjusted, number, stable_id, visibility)

    copied = [
        copy_assignment(row.content, row.assignment, row.stable_id, get_visibility(row, row.assignment))
        for row in assignments
        if not row.archived and row.quiz is None  # Quizzes are copied unpublished, with the question bank.
    ]
    contents: list[tuple[Content, Visibility]] = [
        *((row.content, get_visibility(row, row.section)) for row in sections),
        *((row.content, get_visibility(row, row.material)) for row in materials if not row.archived),
    ]
    for draft in await list_drafts(session, course=course):
        if draft.is_quiz:
            continue
        publish_at = None if get_solved_assignment(draft.content) else shift(draft.row.scheduled_at)
        hidden = Visibility(
            True,
            publish_at if publish_at is not None and publish_at > now else None,
            draft,
            plan_ids.get(draft.number),
        )
        if isinstance(draft.content, Assignment):
            copied.append(copy_assignment(draft.content, draft.number, draft.row.stable_id, hidden))
        else:
            contents.append((draft.content, hidden))
    tutor = {
        row.assignment: replace(row, starts=shift(row.starts), ends=shift(row.ends))
        for row in await session.query(list_stored_tutor_settings, course)
    }
    quizzes = {record.row.slot for record in records if isinstance(record.content, QuizDraft)}
    return CopyPreview(
        original.content,
        tuple(contents),
        tuple(copied),
        tutor,
        len({row.item for row in comment_rows} - {record.row.item for record in records}),
        tuple(map(shift_record, records)),
        course,
        tuple(entry.plan_id for entry in entries if entry.record or entry.plan_id in quizzes),
    )


def _publication_times(
    entries: Sequence[PlanEntryRow],
    sections: Sequence[SectionRow],
    materials: Sequence[MaterialRow],
    assignments: Sequence[AssignmentRow],
) -> dict[int, int]:
    """Return Unix ms by record. A section counts as published no later than its contents."""
    times = {row.section: row.published for row in sections}
    times |= {row.material: row.published for row in materials}
    times |= {row.assignment: row.published for row in assignments}
    section = None
    for entry in entries:
        section = entry.record if entry.is_section else section
        if section in times and entry.record in times:
            times[section] = min(times[section], times[entry.record])
    return times


async def load_course_records(
    session: Session, course: int, assignments: Sequence[AssignmentRow]
) -> list[LoadedRecord[RecordContent]]:
    """Return the records to copy. A quiz is copied as its draft, which takes over its category and edits."""
    published = {row.assignment: row for row in assignments}
    stable_ids = {row.assignment: row.stable_id for row in assignments}
    stable_ids |= {row.draft: row.stable_id for row in await session.query(school_drafts.list_drafts, course)}
    placed = {entry.plan_id: entry.record or 0 for entry in await session.query(list_plan_entries, course)}
    scheme = await load_scheme(session, course)
    records = []
    for record in await load_copyable_records(session, course=course):
        content = record.content
        if isinstance(content, QuizDraft):
            slot = record.row.slot
            number = content.published_as if content.published_as in published else placed.get(slot, 0)
            if number in stable_ids:
                rules = (rule for rule in scheme.rules if rule.item != slot)
                scheme = remap_ids(replace(scheme, rules=tuple(rules)), {stable_ids[number]: slot})
            if number in published:
                content = await _with_published_edits(session, content, published[number])
        if not (isinstance(content, ManualColumn) and content.deleted):
            records.append(LoadedRecord(record.row, content))
    return [
        LoadedRecord(record.row, replace(record.content, scheme=scheme))
        if isinstance(record.content, CourseScheme)
        else record
        for record in records
    ]


async def _with_published_edits(session: Session, draft: QuizDraft, row: AssignmentRow) -> QuizDraft:
    first = (await list_revisions(session, Assignment, row.assignment))[-1].content
    shared = set(draft.__struct_fields__) & set(first.__struct_fields__)
    edits = {name: value for name in shared if (value := getattr(row.content, name)) != getattr(first, name)}
    return replace(
        draft, **edits, plan=replace(draft.plan, settings=row.quiz or draft.plan.settings), published_as=0
    )


async def copy_course(
    session: Session,
    *,
    plan: CopyPreview,
    content: Course,
    comments: bool = True,
    on_progress: Callable[[int, int], None] = lambda done, total: None,
) -> tuple[int, BatchResult]:
    """Create the course that a preview describes. `on_progress` counts items.

    Returns:
        The new course's number, and the result of the writes.

    Raises:
        InvalidInputError: A field is invalid, there are too many drafts, or there are drafts and no quorum.
        NodeUnreachableError: The local node does not answer. What was written until then remains.
    """
    if not comments:
        records = tuple(record for record in plan.records if not isinstance(record.content, BankComment))
        plan = dataclasses.replace(plan, records=records)
    if plan.draft_count > limits.MAX_DRAFTS:
        raise InvalidInputError(
            _("A course can have at most {count} drafts and scheduled items.").format(
                count=limits.MAX_DRAFTS
            ),
            hint=_("Copy it without the publication schedule, or archive some items first."),
        )
    if plan.draft_count or plan.records:
        await _require_quorum(session)
    copier = _Copier(session, plan)
    await copier.create(content)
    total = len(plan.assignments) + len(plan.contents)
    stable_ids: dict[int, int] = {}
    for done, assignment in enumerate(plan.assignments):
        on_progress(done, total)
        if number := await copier.add(assignment.content, assignment.visibility):
            stable_ids[assignment.stable_id] = stable_ids[assignment.number] = number
            await copier.copy_tutor_setting(
                assignment.number, number, is_draft=assignment.visibility.is_draft
            )
    for done, (item, visibility) in enumerate(plan.contents, len(plan.assignments)):
        on_progress(done, total)
        if isinstance(item, Material) and item.solutions is not None:
            solved = item.solutions.assignment  # they remain solutions even if it is not copied
            item = replace(item, solutions=Solutions(stable_ids.get(solved, solved)))
        await copier.add(item, visibility)
    await copier.copy_records(stable_ids)
    return copier.course, await copier.finish()


async def _require_quorum(session: Session) -> None:
    if not (await session.status()).quorum:
        raise InvalidInputError(
            _("Drafts cannot be copied while the school network is unavailable."),
            hint=_("Wait a moment and try again."),
        )


class _Copier:
    """Writes the items of a copy in order and collects their results."""

    def __init__(self, session: Session, plan: CopyPreview) -> None:
        self.course = 0
        self._session = session
        self._plan = plan
        self._label = _("Copy of “{title}”").format(title=plan.content.title)
        self._sent: list[tuple[str, WriteResult]] = []
        self._failed: list[tuple[str, str]] = []

    async def create(self, content: Course) -> None:
        """Create the empty course."""
        session = self._session
        recovery = Recipient(1, (await session.query(get_school))[0].recovery)
        recipients = {session.person.number: session.decryptor.own_recipient()}

        def build_command(command_id: CommandRef) -> Command:
            generation = create_key_generation(
                session.cluster_id, command_id.reference, 1, recipients, recovery, author=session.keys.signing
            )
            return CourseCreate(content, generation, self._plan.source)

        self.course = await self.send(build_command, content.title)
        if self._plan.order:
            await self.send(PlanMove(self.course, self._plan.order), content.title)
        await self.copy_tutor_setting(0, None)

    async def send(self, command: Command | Callable[[CommandRef], Command], name: str) -> int:
        sent = await self._session.send(command, label=self._label, wait_s=0)
        self._sent.append((name, sent))
        return sent.record_id

    async def add(self, content: Content, visibility: Visibility) -> int | None:
        """Add an item and return its number, or None if it could not be copied."""
        plan_id = visibility.plan_id
        match content:
            case Section() if not visibility.is_draft:
                return await self.send(SectionPublish(self.course, content, plan_id=plan_id), content.title)
            case Material() if not visibility.is_draft:
                return await self.send(MaterialPublish(self.course, content, plan_id=plan_id), content.title)
            case Assignment() if not visibility.is_draft:
                return await self.send(
                    AssignmentPublish(self.course, content, plan_id=plan_id), content.title
                )
        # A draft has a client session of its own, so it could overtake the writes before it.
        await wait_for_all(self._session, self._sent[-1:])
        try:
            sent = await copy_as_draft(
                self._session,
                course=self.course,
                content=content,
                source=visibility.source,
                publish_at=visibility.publish_at,
                place=None if plan_id is None else Placement(plan_id),
            )
        except (CannotDecryptError, NodeRequestError, CommandRejectedError) as error:
            self._failed.append((content.title, str(error)))
            return None
        self._sent.append((content.title, sent))
        return sent.record_id

    async def copy_tutor_setting(
        self, original: int, assignment: int | None, *, is_draft: bool = False
    ) -> None:
        """Give the item that was added last the tutor setting of its original."""
        if (row := self._plan.tutor.get(original)) is None:
            return
        setting = (row.mode, row.starts, row.ends, row.per_hour, row.reason, row.steps)
        command = TutorConfigure(self.course, assignment, None, *setting)
        if not is_draft:
            await self.send(command, _("Tutor"))
            return
        # In the draft's client session, it cannot overtake a draft whose files are still being replicated.
        session, draft = self._session, self._sent[-1][1].item
        command_id = CommandRef(draft.author, draft.client_session, draft.seq + 1)
        item = await session.enqueue(session.sign(session.keys, command_id, command), None, self._label)
        self._sent.append((_("Tutor"), WriteResult(item, command_id.reference)))

    async def copy_records(self, new_ids: dict[int, int]) -> None:
        """Copy the records of the course and of the assignments in `new_ids`, once those have committed."""
        if self._plan.records:
            await wait_for_all(self._session, self._sent)
        for record in self._plan.records:
            row, name = record.row, _(record.content.POLICY.label)
            if row.assignment and row.assignment not in new_ids:
                continue
            try:
                sent = await save_record(
                    self._session,
                    remap_ids(await self._adapt(record.content), new_ids),
                    course=self.course,
                    assignment=new_ids.get(row.assignment, 0),
                    slot=new_ids.get(row.slot, row.slot),
                    wait_s=0,
                )
                self._sent.append((name, sent))
            except (CannotDecryptError, NodeRequestError, CommandRejectedError) as error:
                self._failed.append((name, str(error)))

    async def _adapt(self, content: RecordContent) -> RecordContent:
        """A copy has no grades yet, so it counts lateness like any new course."""
        if not isinstance(content, CourseScheme):
            return content
        default = await load_default_scheme(self._session, self.course)
        late = content.scheme.late.counting_like(default.late)
        return replace(content, scheme=replace(content.scheme, late=late))

    async def finish(self) -> BatchResult:
        batch = await wait_for_all(self._session, self._sent)
        return BatchResult(batch.sent, (*self._failed, *batch.rejected), batch.pending_count)

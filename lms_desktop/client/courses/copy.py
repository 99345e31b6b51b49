"""Copy a course to a new term, with its materials, assignments, drafts, tutor settings and comment bank.

Nobody is enrolled in the copy, and whoever makes it teaches it. Drafts stay drafts, solutions become drafts
again, and what was published during the term is scheduled for the same point of the new one. Dates move by
whole days in their own time zone, across daylight saving changes.
"""

from collections.abc import Callable
from dataclasses import dataclass
from datetime import timedelta
from functools import partial

from msgspec.structs import replace

from lms_desktop.client.batch import BatchResult, wait_for_all
from lms_desktop.client.courses.course import course_row
from lms_desktop.client.courses.drafts import Content, Draft, drafts, keep_copy, solutions_of
from lms_desktop.client.errors import BadInput, CannotOpen, NodeRefused, Refused
from lms_desktop.client.sealed import COMMENT, BankComment, Reader, new_generation, seal_item
from lms_desktop.client.session import LanePlace, Sent, Session
from lms_desktop.school import deadlines, limits
from lms_desktop.school.assignments import Assignment, AssignmentPublish, AssignmentRow
from lms_desktop.school.courses import Course, CourseCreate
from lms_desktop.school.grades import CommentKeep, CommentRow
from lms_desktop.school.materials import Material, MaterialPublish, MaterialRow, Solutions
from lms_desktop.school.schema import Command
from lms_desktop.school.school import SchoolRow
from lms_desktop.school.sections import Section, SectionPublish, SectionRow
from lms_desktop.school.tutor import TutorSet, TutorSettingRow
from lms_desktop.translation import _

SETUP_MS = 24 * 3_600_000
"""Whatever was published this soon after a course's first item counts as there from the start."""


@dataclass(frozen=True, slots=True)
class Visibility:
    """How an item enters the copy.

    Attributes:
        is_draft: Students do not see it at first.
        publish_at: When the draft is published automatically, in ms UTC.
        source: The original, if that is a draft.
    """

    is_draft: bool = False
    publish_at: int | None = None
    source: Draft[Content] | None = None


@dataclass(frozen=True, slots=True)
class CopiedAssignment:
    """An assignment as it will be; `moved` where the clocks skip its time on the new day.

    `number` and `stable_id` are those of the original.
    """

    content: Assignment
    was_due_ms: int
    moved: bool
    number: int
    stable_id: int
    visibility: Visibility


@dataclass(frozen=True, slots=True)
class CopyPreview:
    """What a copy will hold, without what is archived; `unopened` comments of the bank stay behind.

    `tutor` has the tutor settings by the number of the original assignment; 0 is the course.
    """

    content: Course
    contents: tuple[tuple[Content | Section, Visibility], ...]
    assignments: tuple[CopiedAssignment, ...]
    tutor: dict[int, TutorSettingRow]
    comments: tuple[BankComment, ...]
    unopened: int

    @property
    def materials(self) -> tuple[Material, ...]:
        """The materials without the headings among them."""
        return tuple(content for content, _visibility in self.contents if isinstance(content, Material))

    @property
    def draft_count(self) -> int:
        """The number of items that start as drafts, scheduled or not."""
        assignments = sum(assignment.visibility.is_draft for assignment in self.assignments)
        return assignments + sum(visibility.is_draft for _content, visibility in self.contents)


def shift(due_ms: int, days: int, zone: str) -> tuple[int, bool]:
    """A due time so many days on, at the same time by the clock of the zone, in UTC ms.

    A time that the clocks skip on that day is as much later as they go forward; the second value says so.
    """
    then = deadlines.local(due_ms, zone).replace(tzinfo=None) + timedelta(days=days)
    moved = int(then.replace(tzinfo=deadlines.zone(zone)).timestamp()) * 1000
    return moved, deadlines.local(moved, zone).replace(tzinfo=None) != then


async def preview(
    session: Session, *, course: int, days: int, setup_ms: int | None = SETUP_MS
) -> CopyPreview:
    """Plan a copy whose dates are `days` later.

    Items published more than `setup_ms` after the first one are scheduled, or stay drafts if their new time
    has passed. With None, every published item except solutions is visible at once. Raises BadInput.
    """
    original = await course_row(session, course)
    materials = await session.query(MaterialRow, "materials", course, session.person.number)
    assignments = await session.query(AssignmentRow, "assignments", course)
    opened = await session.opener.open_all_as_staff(
        await session.query(CommentRow, "bank", course), BankComment
    )
    comments = tuple(comment for comment in opened if not isinstance(comment, CannotOpen))
    now = await session.now_ms()
    start = min([now, *(row.published for row in materials), *(row.published for row in assignments)])

    def later(timestamp: int | None) -> int | None:
        return None if timestamp is None else shift(timestamp, days, session.zone)[0]

    def visibility(row: MaterialRow | AssignmentRow) -> Visibility:
        if solutions_of(row.content) is not None:
            return Visibility(is_draft=True)
        at = shift(row.published, days, session.zone)[0]
        if setup_ms is None or row.published <= start + setup_ms:
            return Visibility()
        return Visibility(True, at if at > now else None)

    def shifted(content: Assignment, number: int, stable_id: int, shown: Visibility) -> CopiedAssignment:
        due, moved = shift(content.due, days, content.zone)
        return CopiedAssignment(replace(content, due=due), content.due, moved, number, stable_id, shown)

    copied = [
        shifted(row.content, row.assignment, row.stable_id, visibility(row))
        for row in assignments
        if not row.archived
    ]
    placed: list[tuple[int, Content | Section, Visibility]] = [
        *((row.place, row.content, visibility(row)) for row in materials if not row.archived),
        *(
            (row.place, row.content, Visibility())
            for row in await session.query(SectionRow, "sections", course)
        ),
    ]
    for draft in await drafts(session, course=course):
        at = None if solutions_of(draft.content) else later(draft.row.planned)
        hidden = Visibility(True, at if at is not None and at > now else None, draft)
        if isinstance(draft.content, Assignment):
            copied.append(shifted(draft.content, draft.number, draft.row.stable_id, hidden))
        else:
            placed.append((draft.row.place or limits.NUMBER, draft.content, hidden))
    tutor = {
        row.assignment: replace(row, starts=later(row.starts), ends=later(row.ends))
        for row in await session.query(TutorSettingRow, "stored_tutor_settings", course)
    }
    contents = tuple(item[1:] for item in sorted(placed, key=lambda item: item[0]))
    return CopyPreview(
        original.content, contents, tuple(copied), tutor, comments, len(opened) - len(comments)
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
        BadInput: A field is invalid, there are too many drafts, or there are drafts and no quorum.
        NodeUnreachable: The local node does not answer. What was written until then remains.
    """
    if plan.draft_count > limits.DRAFTS:
        raise BadInput(
            _("A course can have at most {count} drafts and scheduled items.").format(count=limits.DRAFTS),
            next_step=_("Copy it without the publication schedule, or archive some items first."),
        )
    if plan.draft_count and not (await session.status()).quorum:
        raise BadInput(
            _("Drafts cannot be copied while too few of the school's computers are on."),
            next_step=_("Wait a moment and try again."),
        )
    copier = _Copier(session, plan)
    staff = await copier.create(content)
    total = len(plan.assignments) + len(plan.contents)
    stable_ids: dict[int, int] = {}
    for done, assignment in enumerate(plan.assignments):
        on_progress(done, total)
        if number := await copier.add(assignment.content, assignment.visibility):
            stable_ids[assignment.stable_id] = number
            await copier.copy_tutor_setting(
                assignment.number, number, is_draft=assignment.visibility.is_draft
            )
    for done, (item, visibility) in enumerate(plan.contents, len(plan.assignments)):
        on_progress(done, total)
        if isinstance(item, Material) and item.solutions is not None:
            solved = item.solutions.assignment  # they remain solutions even if it is not copied
            item = replace(item, solutions=Solutions(stable_ids.get(solved, solved)))
        await copier.add(item, visibility)
    for comment in plan.comments[: limits.COMMENTS] if comments else ():
        await copier.send(partial(_keep_comment, copier.course, comment, staff), _("a comment"))
    return copier.course, await copier.finish()


def _keep_comment(course: int, comment: BankComment, staff: Reader, place: LanePlace) -> Command:
    context = place.context(COMMENT, course, 0)
    return CommentKeep(course, None, seal_item(comment, context, staff=staff, student=None))


class _Copier:
    """Writes the items of a copy in order and collects their results."""

    def __init__(self, session: Session, plan: CopyPreview) -> None:
        self.course = 0
        self._session = session
        self._plan = plan
        self._label = _("Copy of “{title}”").format(title=plan.content.title)
        self._sent: list[tuple[str, Sent]] = []
        self._failed: list[tuple[str, str]] = []

    async def create(self, content: Course) -> Reader:
        """Create the empty course, and return its staff key."""
        session = self._session
        recovery = Reader(1, (await session.query(SchoolRow, "school"))[0].recovery)
        mine = {session.person.number: session.opener.own_reader()}
        staff: list[Reader] = []

        def command(place: LanePlace) -> Command:
            generation = new_generation(session.cluster_id, place.reference, 1, mine, recovery)
            staff.append(Reader(1, generation.public))
            return CourseCreate(content, generation)

        self.course = await self.send(command, content.title)
        await self.copy_tutor_setting(0, None)
        return staff[0]

    async def send(self, command: Command | Callable[[LanePlace], Command], name: str) -> int:
        sent = await self._session.send(command, label=self._label, wait_s=0)
        self._sent.append((name, sent))
        return sent.made

    async def add(self, content: Content | Section, visibility: Visibility) -> int | None:
        """Add an item and return its number, or None if it could not be copied."""
        match content:
            case Section():
                return await self.send(SectionPublish(self.course, content), content.title)
            case Material() if not visibility.is_draft:
                return await self.send(MaterialPublish(self.course, content), content.title)
            case Assignment() if not visibility.is_draft:
                return await self.send(AssignmentPublish(self.course, content), content.title)
        # A draft has a client session of its own, so it could overtake the writes before it.
        await wait_for_all(self._session, self._sent[-1:])
        try:
            sent = await keep_copy(
                self._session,
                course=self.course,
                content=content,
                source=visibility.source,
                at=visibility.publish_at,
            )
        except (CannotOpen, NodeRefused, Refused) as error:
            self._failed.append((content.title, str(error)))
            return None
        self._sent.append((content.title, sent))
        return sent.made

    async def copy_tutor_setting(
        self, original: int, assignment: int | None, *, is_draft: bool = False
    ) -> None:
        """Give the item that was added last the tutor setting of its original."""
        if (row := self._plan.tutor.get(original)) is None:
            return
        setting = (row.mode, row.starts, row.ends, row.per_hour, row.reason, row.steps)
        command = TutorSet(self.course, assignment, None, *setting)
        if not is_draft:
            await self.send(command, _("Tutor"))
            return
        # In the draft's client session, it cannot overtake a draft whose files are still being replicated.
        session, draft = self._session, self._sent[-1][1].item
        place = LanePlace(draft.author, draft.lane, draft.seq + 1)
        item = await session.hand_over(session.sign(session.keys, place, command), None, self._label)
        self._sent.append((_("Tutor"), Sent(item, place.reference)))

    async def finish(self) -> BatchResult:
        batch = await wait_for_all(self._session, self._sent)
        return BatchResult(batch.sent, (*self._failed, *batch.refused), batch.waiting)

"""Posts an item to other courses, or duplicates it in its own.

A copy starts as a draft, gets its rubric, tests, questions and category, and is published last. It keeps the
original's plan ID, which the rules accept once per course. So a post that failed or was cancelled can be
repeated: it continues with the draft, and never makes a second copy.
"""

import dataclasses
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

from msgspec.structs import replace

from lms_desktop.assessment.quiz import QuizPlan, plan_slots
from lms_desktop.client.batch import require_committed, require_online
from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.announcements import list_announcements
from lms_desktop.client.courses.dates import shift_dates, shift_optional, wall_clock_offset
from lms_desktop.client.courses.drafts import Content, Draft
from lms_desktop.client.courses.placement import Placement, match_placement
from lms_desktop.client.courses.plan import AnyDraft, load_plan
from lms_desktop.client.courses.scheme import load_scheme, save_item_rule
from lms_desktop.client.courses.versions import list_revisions
from lms_desktop.client.coursework.coursework import Coursework, find_coursework
from lms_desktop.client.coursework.questions import copy_questions, duplicate_questions
from lms_desktop.client.errors import CannotDecryptError, InvalidInputError, as_input_error
from lms_desktop.client.gradebook.explanation import category_name
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import as_quiz_draft, publish_quiz_draft, save_quiz_draft
from lms_desktop.client.quizzes.publishing import require_quiz_drafts
from lms_desktop.client.records import decrypt_records, load_copyable_records, save_record
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school import limits
from lms_desktop.school.courses.announcements import Announcement
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.materials import Material
from lms_desktop.school.courses.sections import Section
from lms_desktop.school.deadlines import NO_DUE_DATE, has_passed
from lms_desktop.school.records import RECORD_TYPES, list_records
from lms_desktop.school.tutor.tutor import TutorConfigure, list_stored_tutor_settings


@dataclass(frozen=True, slots=True)
class PostTarget:
    """A course to post to. Times are Unix time in ms.

    Attributes:
        due: The due date of an assignment or quiz there. Its other dates move with it.
        publish_at: When to publish it there. With None, the copy is published, scheduled or a draft, like
            the original.
        as_draft: Neither publish nor schedule the copy.
        days: How much later the dates are there, if `due` is None.
    """

    course: int
    due: int | None = None
    publish_at: int | None = None
    as_draft: bool = False
    days: int = 0

    def offset(self, content: Assignment, zone: str) -> timedelta:
        """Return how much later the dates of `content` are there, by the clocks in `zone`."""
        if self.due is None or {self.due, content.due} & {0, NO_DUE_DATE}:
            return timedelta(days=self.days)
        return wall_clock_offset(content.due, self.due, zone)

    def with_dates(self, content: Assignment, zone: str) -> Assignment:
        """Return `content` with its dates there."""
        if self.due is None and not self.days:
            return content
        shifted = shift_dates(content, self.offset(content, zone), zone)
        return replace(shifted, due=self.due or shifted.due, zone=zone)


@dataclass(frozen=True, slots=True)
class _Stored:
    """An item as one course has it. `record` is its current ID, and `draft` is None once it is published."""

    content: Content
    record: int
    draft: AnyDraft | None = None
    place: Placement | None = None
    work: Coursework | None = None
    timestamp: int = 0

    @property
    def encrypted(self) -> Draft[Content] | None:
        return self.draft if isinstance(self.draft, Draft) else None


async def post_to_course(session: Session, *, course: int, item: int, target: PostTarget) -> str:
    """Copy an item of `course` into the section of the same name in another course, adding it if necessary.

    Args:
        item: A plan ID, or the current ID of an announcement or other item.

    Returns:
        A sentence about anything that the user should check, or "".

    Raises:
        ClientError: The copy is missing, or is an incomplete draft.
    """
    await require_online(session)
    source = await _require(session, course, item)
    if drafts.get_solved_assignment(source.content):
        raise InvalidInputError(_("Solutions belong to one assignment. Add them in each course."))
    existing = await _find_copy(session, source, target.course)
    if existing and not existing.draft:
        return _("It was already there, and has not been changed.")
    if existing and _undated(existing) != _undated(source):
        raise _different_draft_error()
    publish_at = target.publish_at or (source.encrypted.row.scheduled_at if source.encrypted else None)
    is_published = not (source.draft or target.as_draft)
    if target.as_draft:
        publish_at = None
    elif publish_at and source.work:
        require_due_after(target.with_dates(source.work.content, session.zone).due, publish_at)
    if publish_at and source.work and source.work.is_quiz:
        await require_quiz_drafts(session)
    place = source.place and await match_placement(session, source.place, source=course, target=target.course)
    if not existing and place and place.section and not await _find(session, target.course, place.section):
        await post_to_course(
            session,
            course=course,
            item=place.section,
            target=PostTarget(target.course, as_draft=target.as_draft),
        )
    copy, note = await _copy(session, source, target, place, existing)
    if copy.work and copy.work.quiz_draft:
        if is_published or publish_at is not None:
            bank = ItemBank(session, target.course)
            await publish_quiz_draft(bank, copy.work.plan_id, copy.work.quiz_draft.content, None, publish_at)
    elif isinstance(copy.draft, Draft):
        if publish_at is not None:
            require_committed(
                await drafts.save_draft(
                    session,
                    course=target.course,
                    content=copy.content,
                    draft=copy.draft,
                    publish_at=publish_at,
                )
            )
        elif is_published:
            require_committed(
                await drafts.publish(session, course=target.course, content=copy.content, draft=copy.draft)
            )
    if source.work and source.work.content.selected_only:
        note += " " + _("It is assigned to nobody there until you select students.")
    return note.strip()


def require_due_after(due: int, publish_at: int) -> None:
    """Raise `InvalidInputError` if work would be overdue when it is published. Times are Unix ms."""
    if has_passed(due, publish_at):
        raise InvalidInputError(
            _("It would be overdue as soon as it is published."), hint=_("Choose a later due date.")
        )


async def duplicate(session: Session, *, course: int, item: int) -> int:
    """Copy an item as a draft in the same section, and return its plan ID. See `post_to_course`."""
    await require_online(session)
    source = await _require(session, course, item)
    place = (source.place or Placement()).for_another_item()
    title = _("{title} (copy)").format(title=source.content.title)[: limits.MAX_TITLE_LENGTH].rstrip()
    await _copy(
        session,
        dataclasses.replace(source, content=replace(source.content, title=title)),
        PostTarget(course),
        place,
        None,
    )
    return place.plan_id


async def _copy(
    session: Session, source: _Stored, target: PostTarget, place: Placement | None, existing: _Stored | None
) -> tuple[_Stored, str]:
    """Create or complete the draft. Return it, and a note for the user."""
    content, work, course = source.content, source.work, target.course
    if isinstance(content, Assignment):
        content = target.with_dates(content, session.zone)
    if work and work.is_quiz:
        assert isinstance(content, Assignment)
        assert place is not None
        bank, item = ItemBank(session, course), place.plan_id
        plan = await (duplicate_questions if course == work.course else copy_questions)(session, work, bank)
        if existing and existing.work and existing.work.quiz_draft:
            _require_same_questions(existing.work.quiz_draft.content.plan, plan, bank)
        points = 0 if work.row and content.points == _total(plan, bank) else content.points
        quiz = as_quiz_draft(replace(content, points=points), plan)
        require_committed(await save_quiz_draft(bank, item, quiz, place))
    elif existing:
        item = require_committed(
            await drafts.save_draft(session, course=course, content=content, draft=existing.encrypted)
        )
    else:
        item = require_committed(
            await drafts.copy_as_draft(
                session, course=course, content=content, source=source.encrypted, place=place
            )
        )
    copy = await _require(session, course, item)
    if not (work and copy.work):
        return copy, ""
    if not work.is_quiz:
        await _copy_records(session, work, copy.work, target.offset(work.content, session.zone))
    return copy, await _copy_rule(session, work, copy.work)


def _total(plan: QuizPlan, bank: ItemBank) -> int:
    with as_input_error():
        return sum(slot.count * slot.points for slot in plan_slots(plan, bank.items))


def _require_same_questions(old: QuizPlan, new: QuizPlan, bank: ItemBank) -> None:
    with as_input_error():
        if old.entries and (old.settings, plan_slots(old, bank.items)) != (
            new.settings,
            plan_slots(new, bank.items),
        ):
            raise _different_draft_error()


def _different_draft_error() -> InvalidInputError:
    return InvalidInputError(
        _("That course has a different draft of this item."),
        hint=_("Publish that draft, or delete it and try again."),
    )


def _undated(item: _Stored) -> object:
    """Return what a colleague would lose if their draft were replaced."""
    if item.work is None:
        return item.content
    content = item.work.content
    if item.work.is_quiz:
        return content.title, content.text
    return replace(content, opens=None, due=0, closes=None, zone="")


async def _copy_records(session: Session, source: Coursework, copy: Coursework, offset: timedelta) -> None:
    """Add the rubric, tests and tutor setting, unless the copy has its own. Dates move by `offset`."""
    present = await load_copyable_records(session, course=copy.course, assignment=copy.stable_id)
    taken = {(record.row.type, record.row.slot) for record in present}
    for kind in (kind for kind in RECORD_TYPES.values() if kind.POLICY.copied):
        rows = await session.query(
            list_records, kind.TYPE, session.person.number, source.course, source.stable_id, 0
        )
        for row, content in zip(rows, await decrypt_records(session, rows, kind), strict=True):
            if isinstance(content, CannotDecryptError):
                raise content
            if (row.type, row.slot) not in taken:
                require_committed(
                    await save_record(
                        session, content, course=copy.course, assignment=copy.stable_id, slot=row.slot
                    )
                )
    configured = {own.assignment for own in await session.query(list_stored_tutor_settings, copy.course)}
    for tutor in await session.query(list_stored_tutor_settings, source.course):
        if tutor.assignment == source.record and copy.record not in configured:
            starts = shift_optional(tutor.starts, offset, session.zone)
            ends = shift_optional(tutor.ends, offset, session.zone)
            setting = (tutor.mode, starts, ends, tutor.per_hour, tutor.reason, tutor.steps)
            require_committed(
                await session.send(TutorConfigure(copy.course, copy.record, None, *setting), label=_("Tutor"))
            )


async def _copy_rule(session: Session, source: Coursework, copy: Coursework) -> str:
    """Make the copy count in the category of the same name. If there is none, return a note."""
    ours, theirs = await load_scheme(session, source.course), await load_scheme(session, copy.course)
    rule, note = replace(ours.rule_for(source.stable_id), item=copy.stable_id), ""
    if rule.category is not None:
        name = category_name(ours.categories[rule.category])
        indexes = {
            category_name(category).casefold(): index for index, category in enumerate(theirs.categories)
        }
        rule = replace(rule, category=indexes.get(name.casefold(), 0))
        if name.casefold() not in indexes and len(theirs.categories) > 1:
            note = _("There is no category “{name}”, so it counts in “{other}”.").format(
                name=name, other=category_name(theirs.categories[0])
            )
    if rule != theirs.rule_for(copy.stable_id):
        await save_item_rule(session, copy.course, rule)
    return note


async def _require(session: Session, course: int, item: int) -> _Stored:
    if (stored := await _find(session, course, item)) is not None:
        return stored
    for announcement in await _announcements(session, course):
        if announcement.record == item:
            return announcement
    raise InvalidInputError(_("This item is not available."), hint=_("It was deleted, or is still syncing."))


async def _find(session: Session, course: int, number: int) -> _Stored | None:
    plan = await load_plan(session, course)
    item = next((item for item in plan.items if number in (item.plan_id, item.row.record)), None)
    if item is None:
        return None
    place = Placement(item.plan_id, None if item.row.is_section else item.section)
    if item.is_coursework and (work := await find_coursework(session, course, item.plan_id)):
        return _Stored(work.content, work.record, item.draft, place, work)
    if isinstance(item.draft, Draft):
        return _Stored(item.draft.content, item.draft.number, item.draft, place)
    kind: Any = Section if item.is_heading else Material
    for revision in await list_revisions(session, kind, item.record):
        if revision.current:
            return _Stored(revision.content, item.record, None, place)
    raise CannotDecryptError(_("Draft not available"), hint=_("Try again when syncing has finished."))


async def _find_copy(session: Session, source: _Stored, course: int) -> _Stored | None:
    """An announcement has no plan ID, so its copy is a later announcement with the same content."""
    if source.place is not None:
        return await _find(session, course, source.place.plan_id)
    later = (other for other in await _announcements(session, course) if other.timestamp >= source.timestamp)
    return next((other for other in later if other.content == source.content), None)


async def _announcements(session: Session, course: int) -> list[_Stored]:
    return [
        _Stored(row.content, row.announcement, timestamp=row.timestamp)
        for row in await list_announcements(session, course)
    ] + [
        _Stored(draft.content, draft.number, draft, timestamp=draft.row.timestamp)
        for draft in await drafts.list_drafts(session, course=course)
        if isinstance(draft.content, Announcement)
    ]

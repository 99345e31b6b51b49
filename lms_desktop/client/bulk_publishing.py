"""Publishes, unpublishes, archives and deletes the items of a course plan, many at a time."""

from collections.abc import Awaitable, Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, field

from lms_desktop.client.batch import BatchWrite, send_all
from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.audience import load_audience
from lms_desktop.client.courses.course import get_assignment, get_material
from lms_desktop.client.courses.drafts import Draft
from lms_desktop.client.courses.materials import get_section
from lms_desktop.client.courses.plan import Plan, PlanItem
from lms_desktop.client.courses.scheme import load_scheme
from lms_desktop.client.errors import (
    CannotDecryptError,
    CommandRejectedError,
    InvalidInputError,
    NodeRequestError,
)
from lms_desktop.client.gradebook.changes import Edit, add_assignment, preview_changes, set_archived
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import as_assignment, build_key, publish_quiz_draft
from lms_desktop.client.records import delete_records
from lms_desktop.client.session import Session
from lms_desktop.i18n import _
from lms_desktop.school.courses.assignments import AssignmentArchive
from lms_desktop.school.courses.materials import MaterialArchive
from lms_desktop.school.deadlines import has_passed


@dataclass(slots=True)
class BulkResult:
    """The items that a bulk action changed, and (title, reason) for each that it could not."""

    done: list[PlanItem] = field(default_factory=list)
    failed: list[tuple[str, str]] = field(default_factory=list)


async def apply_to_each(
    items: Sequence[PlanItem],
    action: Callable[[PlanItem], Awaitable[object]],
    on_progress: Callable[[int, int], None],
) -> BulkResult:
    """Run `action` on each item in turn, continuing after those that fail. `on_progress` counts items."""
    result = BulkResult()
    for done, item in enumerate(items):
        on_progress(done, len(items))
        try:
            await action(item)
            result.done.append(item)
        except (CannotDecryptError, CommandRejectedError, InvalidInputError, NodeRequestError) as error:
            result.failed.append((item.title, f"{error.message} {error.hint}".strip()))
    return result


async def publish_items(
    session: Session,
    plan: Plan,
    items: Collection[PlanItem],
    on_progress: Callable[[int, int], None] = lambda done, total: None,
) -> BulkResult:
    """Publish the drafts among `items`, and the headings of their sections. Safe to cancel and to repeat.

    Solutions are reported as failed, because they are released one at a time.
    """
    course = plan.course.course
    bank = ItemBank(session, course)
    ids = {item.plan_id for item in items} | {item.section for item in items if not item.solves}

    async def publish(item: PlanItem) -> None:
        if item.solves:
            raise InvalidInputError(_("Solutions are released separately, from their own menu."))
        if isinstance(item.draft, Draft):
            await drafts.publish(session, course=course, content=item.draft.content, draft=item.draft)
        elif item.draft is not None:
            await publish_quiz_draft(bank, item.plan_id, item.draft.content)
        else:
            raise CannotDecryptError(_("Try again when syncing has finished."))

    todo = [item for item in plan.items if item.plan_id in ids and not item.record]
    return await apply_to_each(todo, publish, on_progress)


async def overdue_edits(session: Session, plan: Plan, items: Sequence[PlanItem]) -> list[Edit]:
    """Return what publishing the overdue assignments and quizzes among `items` does to the gradebook."""
    course, now = plan.course.course, await session.now_ms()
    scheme, bank, edits = await load_scheme(session, course), ItemBank(session, course), []
    for item in items:
        if item.draft is None or not has_passed(item.due, now):
            continue
        if isinstance(item.draft, Draft):
            content, row = item.draft.content, item.draft.row
            audience = await load_audience(session, course, row.draft, selected_only=content.selected_only)
            edits.append(add_assignment(content, scheme.rule_for(row.stable_id), audience.assigned))
            continue
        with suppress(InvalidInputError):  # publishing it fails for the same reason, and reports that
            quiz = item.draft.content
            content = as_assignment(quiz, await build_key(bank, quiz.plan), session.zone)
            edits.append(add_assignment(content, scheme.rule_for(item.plan_id), quiz.students))
    return edits


async def unpublish_item(session: Session, plan: Plan, item: PlanItem) -> None:
    """Turn a published item back into a draft.

    Raises:
        InvalidInputError: It already counts in grades.
        CommandRejectedError: It is a quiz, or students have used it.
    """
    course = plan.course.course
    content: drafts.Content
    if item.is_heading:
        content = (await get_section(session, course=course, section=item.record)).content
    elif not item.is_coursework:
        content = (await get_material(session, item.record)).content
    elif await preview_changes(session, course, set_archived(item.record, True)):
        # Unpublishing deletes the revisions that would explain the change to students.
        raise InvalidInputError(
            _("This assignment already counts in students' grades, so it cannot be unpublished."),
            hint=_("Archive it or change its due date instead."),
        )
    else:
        content = (await get_assignment(session, item.record)).content
    await drafts.unpublish(session, course=course, item_id=item.record, content=content)


async def archive_items(session: Session, items: Sequence[PlanItem], *, archived: bool) -> None:
    """Archive or restore published materials and assignments. Raises `CommandRejectedError` if one fails."""
    writes = [
        BatchWrite(AssignmentArchive(item.record, archived), _("Archive or unarchive assignment"), item.title)
        if item.is_coursework
        else BatchWrite(
            MaterialArchive(item.record, archived), _("Archive or unarchive material"), item.title
        )
        for item in items
    ]
    (await send_all(session, writes)).raise_if_rejected()


async def delete_draft(session: Session, item: PlanItem) -> None:
    """Delete a draft of any kind."""
    if isinstance(item.draft, Draft):
        await drafts.delete_draft(session, draft=item.draft)
    elif item.draft is not None:
        await delete_records(session, [item.draft.row])

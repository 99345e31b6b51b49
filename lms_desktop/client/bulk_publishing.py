"""Publishes many items of a course plan at once."""

from collections.abc import Awaitable, Callable, Collection, Sequence
from dataclasses import dataclass, field

from lms_desktop.client.courses import drafts
from lms_desktop.client.courses.drafts import Draft
from lms_desktop.client.courses.plan import Plan, PlanItem
from lms_desktop.client.errors import (
    CannotDecryptError,
    CommandRejectedError,
    InvalidInputError,
    NodeRequestError,
)
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.bank.quiz_drafts import publish_quiz_draft
from lms_desktop.client.session import Session
from lms_desktop.i18n import _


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

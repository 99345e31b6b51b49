"""Saves and publishes quiz drafts."""

import asyncio
import secrets
from contextlib import suppress

from msgspec.structs import replace

from lms_desktop.assessment.quiz import QuizKey, QuizPlan, build_quiz
from lms_desktop.assessment.scaling import UNSCALED
from lms_desktop.client.batch import require_online
from lms_desktop.client.courses.audience import assign_to
from lms_desktop.client.courses.dates import require_ordered_dates
from lms_desktop.client.courses.placement import Placement, move
from lms_desktop.client.courses.scheme import load_scheme, save_item_rule
from lms_desktop.client.errors import ClientError, InvalidInputError, as_input_error
from lms_desktop.client.quizzes.bank.bank import ItemBank
from lms_desktop.client.quizzes.publishing import publish_quiz
from lms_desktop.client.records import save_record
from lms_desktop.client.session import WriteResult, encode_command
from lms_desktop.i18n import _, format_integer
from lms_desktop.school import limits
from lms_desktop.school.courses.assignments import Assignment, AssignmentPublish
from lms_desktop.school.courses.plan import list_plan_entries
from lms_desktop.school.deadlines import NO_DUE_DATE
from lms_desktop.school.quizzes.bank import QuizDraft


async def build_key(bank: ItemBank, plan: QuizPlan) -> QuizKey:
    """Build a quiz from the bank's current questions. Raises `InvalidInputError` if that is not possible."""
    await bank.load()
    with as_input_error():
        return await asyncio.to_thread(build_quiz, plan, bank.items, secrets.token_bytes())


async def save_quiz_draft(
    bank: ItemBank, slot: int, draft: QuizDraft, place: Placement | None = None
) -> WriteResult:
    """Store a draft, which need not be complete. `slot` is its plan ID, and `place` positions a new one."""
    if len(draft.text) > limits.MAX_TEXT_LENGTH:
        raise InvalidInputError(
            _("The instructions are too long."), hint=_("Move part of them to a text-only question.")
        )
    require_ordered_dates(draft)
    content = Assignment(draft.title, draft.text, None, draft.due, bank.session.zone, draft.points or 1)
    encode_command(AssignmentPublish(bank.course, content))  # An invalid draft could not be decoded again.
    if all(entry.plan_id != slot for entry in await bank.session.query(list_plan_entries, bank.course)):
        place = place or Placement()
        await move(bank.session, course=bank.course, items=[slot], section=place.section, before=place.before)
    return await save_record(bank.session, draft, course=bank.course, slot=slot)


def as_assignment(draft: QuizDraft, key: QuizKey, zone: str) -> Assignment:
    """Return the assignment that a draft becomes."""
    scale = UNSCALED.rescaled(key.points, draft.points)
    points = 0 if key.settings.practice else scale.apply(key.points)
    return Assignment(
        draft.title,
        draft.text,
        None,
        draft.due or NO_DUE_DATE,
        zone,
        points,
        scale=scale,
        selected_only=draft.selected_only,
        opens=draft.opens,
        closes=draft.closes,
    )


async def publish_quiz_draft(
    bank: ItemBank, slot: int, draft: QuizDraft, place: Placement | None = None
) -> int:
    """Save a draft, publish it as a new assignment and return that assignment's ID.

    Raises:
        InvalidInputError: It is invalid or already published, or has a selection and there is no quorum.
    """
    entries = await bank.session.query(list_plan_entries, bank.course)
    if not draft.published_as and any(entry.plan_id == slot and entry.record for entry in entries):
        raise InvalidInputError(_("This quiz has already been published."))
    key = await build_key(bank, draft.plan)
    if not 0 < key.points <= limits.MAX_POINTS:
        raise InvalidInputError(
            _("A quiz must be worth more than 0 and at most {points} points.").format(
                points=format_integer(limits.MAX_POINTS // 100)
            ),
            hint=_("Change the points of its questions."),
        )
    if draft.students:
        await require_online(bank.session)
    await save_quiz_draft(bank, slot, draft, place)
    # Leaving the page must not leave a published quiz without its category or its students.
    return await asyncio.shield(_publish(bank, slot, draft, key))


async def _publish(bank: ItemBank, slot: int, draft: QuizDraft, key: QuizKey) -> int:
    content = as_assignment(draft, key, bank.session.zone)
    scheme = await load_scheme(bank.session, bank.course)
    # Publishing a draft again makes a second quiz, which needs its own entry in the plan.
    assignment = await publish_quiz(
        bank.session, bank.course, content, key, None if draft.published_as else slot
    )
    with suppress(ClientError):  # reporting a failure now would invite publishing twice
        rule = replace(scheme.rule_for(slot, draft.published_as), item=assignment)
        if rule != scheme.rule_for(assignment):
            await save_item_rule(bank.session, bank.course, rule)
        await save_quiz_draft(bank, slot, replace(draft, published_as=assignment, students=()))
    if draft.students:
        await assign_to(bank.session, assignment=assignment, students=draft.students)
    return assignment

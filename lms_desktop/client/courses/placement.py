"""Positions in a course's plan, the ordered list of its headings, materials and assignments.

Each item has a plan ID, which stays the same when the item is published or copied to another course.
"""

import secrets
from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from lms_desktop.client.session import Session, WriteResult
from lms_desktop.i18n import _
from lms_desktop.school.courses.plan import PlanMove, list_plan_entries
from lms_desktop.school.courses.sections import list_sections


def new_plan_id() -> int:
    """Return a random plan ID."""
    return secrets.randbits(62) + 1


@dataclass(frozen=True, slots=True)
class Placement:
    """A new item's plan ID and position, by default at the end. See `order_after_move`."""

    plan_id: int = field(default_factory=new_plan_id)
    section: int | None = None
    before: int | None = None

    def for_another_item(self) -> "Placement":
        """Return the same destination with a new plan ID."""
        return Placement(section=self.section, before=self.before)


async def move(
    session: Session,
    *,
    course: int,
    items: Sequence[int],
    section: int | None = None,
    before: int | None = None,
) -> WriteResult:
    """Move items by plan ID, as `order_after_move` describes. Unknown IDs reserve a place for new items."""
    return await session.send(PlanMove(course, tuple(items), section, before), label=_("Reorder course"))


async def reserve(session: Session, course: int, place: Placement | None) -> int:
    """Reserve a new item's position and return its plan ID. The item may commit before or after this."""
    place = place or Placement()
    if place.section is not None or place.before is not None:
        await move(session, course=course, items=[place.plan_id], section=place.section, before=place.before)
    return place.plan_id


async def match_placement(session: Session, place: Placement, *, source: int, target: int) -> Placement:
    """Return where an item of the course `source` should go when it is copied to `target`.

    It goes into the section with the same title, or else the section with the same plan ID. It is placed
    before the next item that both courses have, so the order in which items are copied does not matter.
    """
    present = {row.plan_id for row in await session.query(list_plan_entries, target)}
    entries = iter(await session.query(list_plan_entries, source))
    if own := next((row for row in entries if row.plan_id == place.plan_id), None):
        following = (row.plan_id for row in entries if row.is_section == own.is_section)
        place = replace(place, before=next((key for key in following if key in present), None))
    sections = await session.query(list_sections, source)
    titles = {row.content.title.casefold() for row in sections if row.plan_id == place.section}
    for row in await session.query(list_sections, target):
        if not row.content.is_subheading and row.content.title.casefold() in titles:
            return Placement(place.plan_id, row.plan_id, place.before)
    return place

"""Records and follows the links of a posted item: to its copies, and from its text to other items."""

from collections.abc import Collection

from lms_desktop.client.batch import commit
from lms_desktop.client.courses.course import list_courses
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.records import load_records, save_record
from lms_desktop.client.session import Session
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.copy_links import CopyLinks
from lms_desktop.text.markdown import ITEM_URL


async def link_copies(session: Session, plan_id: int, source: int, target: int) -> None:
    """Record in the courses `source` and `target` that each has a copy of the same item.

    Nothing is written if the link exists already.

    Raises:
        ClientError: See `commit`.
    """
    courses = {source, target}
    for course in (source, target):
        courses.update(await find_linked_courses(session, course, plan_id))
    for course in (source, target):
        others = courses - {course}
        if others != await _load_links(session, course, plan_id):
            content = CopyLinks(tuple(sorted(others)))
            await commit(session, await save_record(session, content, course=course, slot=plan_id))


async def find_linked_courses(session: Session, course: int, plan_id: int) -> set[int]:
    """Return the other courses that have, or had, a copy of an item.

    This includes copies of copies, as far as the user teaches the courses that they were posted from.
    """
    linked = await _load_links(session, course, plan_id)
    if not linked:
        return linked
    unvisited = {row.course for row in await list_courses(session, archived=True) if row.is_staff} - {course}
    while reached := linked & unvisited:
        unvisited -= reached
        for other in reached:
            linked |= await _load_links(session, other, plan_id)
    return linked - {course}


async def _load_links(session: Session, course: int, plan_id: int) -> set[int]:
    records = await load_records(session, CopyLinks, course=course, slot=plan_id)
    return {other for record in records for other in record.content.courses}


async def describe_broken_links(
    session: Session, text: str, source: int, target: int, expected: Collection[int] = ()
) -> str:
    """Name the items of `source` that `text` links to and `target` lacks, or return "".

    A link holds a plan ID, so it leads to the item of the course in which it is read.

    Args:
        expected: Plan IDs that are about to be posted too.
    """
    wanted = {int(key) for key in ITEM_URL.findall(text)} - set(expected)
    if not wanted:
        return ""
    wanted -= {item.plan_id for item in (await load_plan(session, target)).items}
    items = [item for item in (await load_plan(session, source)).items if item.plan_id in wanted]
    if not items:
        return ""
    titles = ", ".join(_("“{title}”").format(title=item.title) for item in items)
    return ngettext(
        "It links to {titles}, which is not in that course. Post that too, or change the link.",
        "It links to {titles}, which are not in that course. Post those too, or change the links.",
        len(items),
    ).format(titles=titles)

"""Publishes and archives materials and assignments through the functions that the course plan calls."""

from collections.abc import Sequence
from pathlib import Path

from lms_desktop.client.courses.course import get_assignment, get_material
from lms_desktop.client.courses.drafts import publish, validate_files
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.plan.bulk_publishing import archive_items
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.school.courses.materials import Material


async def add_material(
    session: Session, *, course: int, content: Material, paths: Sequence[Path] = ()
) -> WriteResult:
    """Publish a material with the files at `paths`."""
    return await publish(session, course=course, content=content, files=await validate_files(paths))


async def archive_material(session: Session, *, material: int, archived: bool = True) -> None:
    """Archive a material, or restore it if `archived` is false."""
    row = await get_material(session, material)
    await _archive(session, row.course, material, archived=archived)


async def archive_assignment(session: Session, *, assignment: int, archived: bool = True) -> None:
    """Archive an assignment, or restore it if `archived` is false."""
    row = await get_assignment(session, assignment)
    await _archive(session, row.course, assignment, archived=archived)


async def _archive(session: Session, course_id: int, record_id: int, *, archived: bool) -> None:
    plan = await load_plan(session, course_id)
    (item,) = (item for item in plan.items if item.record == record_id)
    await archive_items(session, [item], archived=archived)

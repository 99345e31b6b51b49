"""Marks the drafts that their source kept from students, so that no bulk action publishes them.

A mark belongs to a plan ID, so it survives edits, and applies whenever that item is a draft. It is stored as
a key of the course's `ImportHistory`, which every rules version has.
"""

from collections.abc import Iterable, Mapping
from hashlib import sha256

from lms_desktop.client.courses.placement import new_plan_id
from lms_desktop.client.records import load_records, save_record
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.school.import_history import MAX_IMPORTED_KEYS, ImportHistory, StaffOnly


def _key(plan_id: int, mark: StaffOnly) -> int:
    return int.from_bytes(sha256(b"staff-only/%d/%d" % (plan_id, mark)).digest()[:6])


async def _load_keys(session: Session, course_id: int) -> set[int]:
    # Marks whose key has been lost belong to drafts that are lost too.
    history = await load_records(session, ImportHistory, course=course_id, skip_locked=True)
    return {key for record in history for key in record.content.keys}


async def load_marks(session: Session, course_id: int, plan_ids: Iterable[int]) -> dict[int, StaffOnly]:
    """Return the strictest mark of each of these items that has one, by plan ID."""
    keys = await _load_keys(session, course_id)
    if not keys:
        return {}
    return {plan_id: mark for plan_id in plan_ids for mark in StaffOnly if _key(plan_id, mark) in keys}


async def save_marks(session: Session, course_id: int, marks: Mapping[int, StaffOnly]) -> list[WriteResult]:
    """Mark items by plan ID. Call it before writing them, so that an interruption leaves none unmarked."""
    if not marks:
        return []
    wanted = {_key(plan_id, mark) for plan_id, mark in marks.items()}
    keys = sorted(wanted - await _load_keys(session, course_id))
    results = []
    for start in range(0, len(keys), MAX_IMPORTED_KEYS):
        part = ImportHistory(tuple(keys[start : start + MAX_IMPORTED_KEYS]))
        results.append(await save_record(session, part, course=course_id, slot=new_plan_id()))
    return results

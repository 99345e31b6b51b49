"""Marks the drafts that their source kept from students, so that no bulk action publishes them.

A mark belongs to a plan ID, so it survives edits, and applies whenever that item is a draft. It is stored as
a key of the course's `ImportHistory`, which every rules version has. The exception is stored in the same
way: a file whose hidden content a teacher has chosen to include. So are the checks of `published_files`.

Releases before 0.6.0 imported what a source had hidden as ordinary drafts. Nothing tells those from the
import's other drafts, so all of them are Staff only until the same source is imported again.
"""

from collections.abc import Collection, Iterable, Mapping, Sequence
from hashlib import sha256
from typing import Final

from lms_desktop.client.courses.placement import new_plan_id
from lms_desktop.client.records import load_records, save_record
from lms_desktop.client.session import Session, WriteResult
from lms_desktop.school.courses.materials import FileSet
from lms_desktop.school.import_history import MAX_IMPORTED_KEYS, ImportHistory, StaffOnly

HAS_MARKS_KEY: Final = int.from_bytes(sha256(b"has-marks").digest()[:6])
"""An `ImportHistory` with this key lists items whose marks were saved when they were imported."""


def _key(plan_id: int, mark: StaffOnly) -> int:
    return int.from_bytes(sha256(b"staff-only/%d/%d" % (plan_id, mark)).digest()[:6])


def _file_key(file_hash: bytes) -> int:
    return int.from_bytes(sha256(b"included/" + file_hash).digest()[:6])


def _check_key(item_id: int, manifest: bytes) -> int:
    return int.from_bytes(sha256(b"checked/%d/" % item_id + manifest).digest()[:6])


def _cleaned_key(item_id: int, manifest: bytes) -> int:
    return int.from_bytes(sha256(b"cleaned/%d/" % item_id + manifest).digest()[:6])


async def _load_history(session: Session, course_id: int) -> list[ImportHistory]:
    # Marks whose key has been lost belong to drafts that are lost too.
    records = await load_records(session, ImportHistory, course=course_id, skip_locked=True)
    return [record.content for record in records]


async def _load_keys(session: Session, course_id: int) -> set[int]:
    return {key for part in await _load_history(session, course_id) for key in part.keys}


def find_keys_with_marks(history: Sequence[ImportHistory]) -> set[int]:
    """Return the keys of the imports that saved their marks. See `HAS_MARKS_KEY`."""
    return {key for part in history if HAS_MARKS_KEY in part.keys for key in part.keys}


async def load_marks(session: Session, course_id: int, plan_ids: Collection[int]) -> dict[int, StaffOnly]:
    """Return the strictest mark of each of these items that has one, by plan ID."""
    history = await _load_history(session, course_id)
    keys = {key for part in history for key in part.keys}
    if not keys:
        return {}
    unknown = keys.intersection(plan_ids) - find_keys_with_marks(history)
    marks = {plan_id: mark for plan_id in plan_ids for mark in StaffOnly if _key(plan_id, mark) in keys}
    return dict.fromkeys(unknown, StaffOnly.ITSELF) | marks


async def save_marks(session: Session, course_id: int, marks: Mapping[int, StaffOnly]) -> list[WriteResult]:
    """Mark items by plan ID. Call it before writing them, so that an interruption leaves none unmarked."""
    return await _save_keys(session, course_id, {_key(plan_id, mark) for plan_id, mark in marks.items()})


async def load_included(session: Session, course_id: int, hashes: Collection[bytes]) -> set[bytes]:
    """Return those of these SHA-256 hashes whose files students are to get with their hidden content."""
    keys = await _load_keys(session, course_id) if hashes else set()
    return {file_hash for file_hash in hashes if _file_key(file_hash) in keys}


async def save_included(session: Session, course_id: int, hashes: Collection[bytes]) -> list[WriteResult]:
    """Record a teacher's choice to hand out files as they are, by their SHA-256 hashes."""
    return await _save_keys(session, course_id, set(map(_file_key, hashes)))


async def find_unchecked(
    session: Session, course_id: int, file_sets: Collection[tuple[int, bytes]]
) -> set[tuple[int, bytes]]:
    """Return those of these pairs of an item's ID and a manifest hash that `save_checked` has not had."""
    keys = await _load_keys(session, course_id)
    return {file_set for file_set in file_sets if _check_key(*file_set) not in keys}


async def save_checked(session: Session, course_id: int, file_sets: Collection[tuple[int, bytes]]) -> None:
    """Record that these files of published items need no further check for hidden content."""
    await _save_keys(session, course_id, {_check_key(*file_set) for file_set in file_sets})


async def find_cleaned(
    session: Session, course_id: int, file_sets: Collection[tuple[int, bytes]]
) -> set[tuple[int, bytes]]:
    """Return those of these pairs of an item's ID and a manifest hash that `save_cleaned` has had."""
    keys = await _load_keys(session, course_id)
    return {file_set for file_set in file_sets if _cleaned_key(*file_set) in keys}


async def save_cleaned(session: Session, course_id: int, item_id: int, manifest: bytes) -> None:
    """Record that the app, and not a teacher, is about to give a published item these files."""
    await _save_keys(session, course_id, {_cleaned_key(item_id, manifest)})


async def copy_included(
    session: Session, source_id: int, target_id: int, file_sets: Iterable[FileSet | None]
) -> list[WriteResult]:
    """Give another course the choices that were made about these files."""
    hashes = {file.sha256 for file_set in file_sets if file_set for file in file_set.files}
    return await save_included(session, target_id, await load_included(session, source_id, hashes))


async def _save_keys(session: Session, course_id: int, wanted: set[int]) -> list[WriteResult]:
    if not wanted:
        return []
    keys = sorted(wanted - await _load_keys(session, course_id))
    results = []
    for start in range(0, len(keys), MAX_IMPORTED_KEYS):
        part = ImportHistory(tuple(keys[start : start + MAX_IMPORTED_KEYS]))
        results.append(await save_record(session, part, course=course_id, slot=new_plan_id()))
    return results

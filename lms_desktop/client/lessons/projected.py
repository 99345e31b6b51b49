"""What the projector may show of a course. It reads only published content, as a student's app does."""

from dataclasses import dataclass
from typing import Final

from lms_desktop.client.courses.course import get_assignment, get_material
from lms_desktop.client.courses.plan import Plan, PlanItem
from lms_desktop.client.courses.versions import get_stored_files
from lms_desktop.client.files.blobs import FileEntry, StoredFiles
from lms_desktop.client.session import Session
from lms_desktop.client.workspaces.presence import load_activity
from lms_desktop.file_types import FileType, file_type
from lms_desktop.i18n import _, ngettext
from lms_desktop.school.submissions.submission_status import list_assignment_statuses

_DOCUMENT_TYPES: Final = frozenset(
    (FileType.PDF, FileType.OFFICE, FileType.IMAGE, FileType.MARKDOWN, FileType.HTML, FileType.NOTEBOOK)
)
_TEXT_TYPES: Final = frozenset((FileType.TEXT, FileType.RAW_MARKUP, FileType.CODE))


def public_items(plan: Plan) -> list[PlanItem]:
    """Return the published items that the whole class can see."""
    return [item for item in plan.items if item.record and not item.summary.selected_only]


def can_project(item: PlanItem, now: int) -> bool:
    """Return whether a published item is for the whole class, and has opened by `now` (Unix ms)."""
    return not (item.summary.selected_only or item.availability.is_upcoming(now))


@dataclass(frozen=True, slots=True)
class ProjectedContent:
    """An item as the projector shows it.

    Attributes:
        text: Markdown, which follows the title.
        parts: In order, the files to show. None stands for the title and `text`.
    """

    title: str
    text: str
    stored: StoredFiles
    parts: tuple[FileEntry | None, ...]


async def load_projected(session: Session, item: PlanItem) -> ProjectedContent:
    """Load a published item. Raises `ClientError`."""
    if item.is_coursework:
        assignment = (await get_assignment(session, item.record)).content
        stored = get_stored_files(session, assignment)
        # Starter code is left out: the class has it in the editor.
        documents = [file for file in stored.files if file_type(file.name) in _DOCUMENT_TYPES]
        return ProjectedContent(assignment.title, assignment.text, stored, (None, *documents))
    material = (await get_material(session, item.record)).content
    stored = get_stored_files(session, material)
    files = stored.files if material.files else ()
    parts = tuple(file for file in files if file_type(file.name) in _DOCUMENT_TYPES | _TEXT_TYPES)
    return ProjectedContent(material.title, material.text, stored, parts or (None,))


async def describe_class_progress(session: Session, assignment_id: int) -> str:
    """Return how many students pass the tests and have submitted, without names. It needs no quorum."""
    row = await get_assignment(session, assignment_id)
    if not row.content.expects_work or (row.quiz is not None and row.quiz.practice):
        return ""
    statuses = await session.query(list_assignment_statuses, assignment_id, session.person.number)
    students = {status.student: status for status in statuses if status.is_assigned}
    count = len(students)
    submitted = sum(status.submission is not None for status in students.values())
    parts = [_("{submitted} of {count} submitted").format(submitted=submitted, count=count)]
    if row.quiz is None and row.content.kind.has_workspaces:
        activity = await load_activity(session, row, students)
        runs = [each.presence.tests for each in activity.values() if each.presence.tests]
        if runs:
            passing = sum(0 < total == passed for passed, total in runs)
            text = ngettext("{n} of {count} passes the tests", "{n} of {count} pass the tests", passing)
            parts.insert(0, text.format(n=passing, count=count))
    return "  ·  ".join(parts)

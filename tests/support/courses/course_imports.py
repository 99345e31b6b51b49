"""Imports course exports through the client API. `course_exports.py` builds the files."""

import tempfile
from pathlib import Path

from lms_desktop.client.courses.course import create_course
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.import_export.importer import CourseImport, ImportExportReport, ImportOptions
from lms_desktop.client.import_export.reading import CheckedCourse, read_course
from lms_desktop.client.session import Session
from tests.e2e.lab import COURSE
from tests.support.files.course_exports import MoodleBackup, pack, tags


async def read(path: Path) -> CheckedCourse:
    """Read an export, unpacking it into a new folder beside it."""
    return await read_course(path, Path(tempfile.mkdtemp(dir=path.parent)))


async def import_new(session: Session, path: Path) -> int:
    """Import and publish an export without problems, and return the ID of its new course."""
    course = (await create_course(session, COURSE)).record_id
    assert await CourseImport(session, course, await read(path)).run(
        ImportOptions(as_drafts=False)
    ) == ImportExportReport((), ())
    return course


async def titles(session: Session, course: int) -> list[str]:
    """Return the titles in a course's plan, as this user sees it."""
    return [item.title for item in (await load_plan(session, course)).items]


def hidden_weeks_backup(folder: Path) -> Path:
    """Write a year-end Moodle backup, whose solutions have been shown and whose second week is hidden."""
    backup = MoodleBackup()
    backup.section("Week 1")
    backup.add("page", "Fractions", content="<p>Add the numerators.</p>")
    backup.add("page", "Homework 1 worked through", content="<p>1. 3/4</p>")
    backup.add("page", "Final exam", module=tags(visible=0, visibleold=1), content="<p>SECRET</p>")
    backup.section("Week 2", visible=0)
    backup.add("page", "Decimals", module=tags(visible=0, visibleold=1), content="<p>Move the point.</p>")
    backup.add("page", "Mark scheme", module=tags(visible=0, visibleold=0), content="<p>SECRET</p>")
    return pack(folder / "maths.mbz", backup.finish())

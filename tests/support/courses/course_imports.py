"""Imports course exports through the client API. `course_exports.py` builds the files."""

import tempfile
from pathlib import Path

from lms_desktop.client.courses.course import create_course
from lms_desktop.client.courses.plan import load_plan
from lms_desktop.client.import_export.importer import CourseImport, ImportExportReport, ImportOptions
from lms_desktop.client.import_export.reading import CheckedCourse, read_course
from lms_desktop.client.session import Session
from tests.e2e.lab import COURSE


async def read(path: Path) -> CheckedCourse:
    """Read an export, unpacking it into a new folder beside it."""
    return await read_course(path, Path(tempfile.mkdtemp(dir=path.parent)))


async def import_new(session: Session, path: Path) -> int:
    """Import an export into a new course, assert that nothing went wrong, and return the course's ID."""
    course = (await create_course(session, COURSE)).record_id
    assert await CourseImport(session, course, await read(path)).run(ImportOptions()) == ImportExportReport(
        (), ()
    )
    return course


async def titles(session: Session, course: int) -> list[str]:
    """Return the titles in a course's plan, as this user sees it."""
    return [item.title for item in (await load_plan(session, course)).items]

"""A finished year with submitted work, for the tests of year archives."""

from dataclasses import dataclass
from pathlib import Path

import pytest

from lms_desktop.client.courses.years import finish_year, load_years
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.grading.grading_list import open_submission
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.protocol.local import ItemState
from lms_desktop.school.submissions.submissions import SubmissionRow, list_assignment_submissions
from tests.e2e.lab import Classroom, read_single_file, submit_file
from tests.support.grades.terms import define_terms
from tests.support.paper.returned_scripts import release_grade
from tests.support.polling import eventually, until
from tests.support.recovery.year_archives import (
    write_copies,
)

WORK = bytes(range(256)) * 10_000  # Two of these fill more than one part.


@dataclass
class FinishedYear:
    id: int
    name: str
    versions: list[SubmissionRow]


async def teach_and_finish(room: Classroom, folder: Path) -> FinishedYear:
    await define_terms(room.admin)
    path = folder / "work.sb3"
    path.write_bytes(WORK)
    state = ItemState.DURABLE if len(room.school.nodes) > 1 else ItemState.ACCEPTED
    for student in room.students:
        await submit_file(student, room.assignment, path, until=state)
    (year,) = await load_years(room.admin)
    with pytest.raises(InvalidInputError, match="not finished"):
        await write_copies(room.admin, year.id, folder)
    versions = await eventually(lambda: room.instructor.query(list_assignment_submissions, room.assignment))
    await release_grade(room.instructor, room.assignment, room.students[0].person.number, 1500)
    await finish_year(room.admin, year.id)
    return FinishedYear(year.id, year.name, sorted(versions, key=lambda row: row.student))


def list_parts(folder: Path) -> list[Path]:
    return sorted(folder.glob("*/lms-year-archive-*/parts/*/*"))


def wait_until_freed(node: DemoNode) -> None:
    until(lambda: not any(path.is_file() for path in (node.data / "blobs" / "chunks").rglob("*")))


async def read_work(room: Classroom, version: SubmissionRow) -> bytes:
    return await read_single_file(await open_submission(room.instructor, version=version))

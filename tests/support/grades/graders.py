"""Submissions for an external grader, and its results."""

import asyncio
import json
import tempfile
from pathlib import Path

from msgspec.structs import replace

from lms_desktop.client.keys.encryption import GradeContent
from lms_desktop.client.session import Session
from lms_desktop.client.submissions import submit
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.protocol.local import ItemState
from tests.e2e.lab import Classroom


def write_results(folder: Path, username: str, version: int, results: object, stdout: str = "") -> None:
    """Write a student's `results.json`. A string is written as it is."""
    target = folder / username / str(version)
    target.mkdir(parents=True, exist_ok=True)
    (target / "results.json").write_text(
        results if isinstance(results, str) else json.dumps(results), "utf-8"
    )
    (target / "stdout").write_text(stdout, "utf-8")


async def submit_source(student: Session, assignment: int, name: str, text: str) -> None:
    """Submit one file under any name, as a modified app could."""
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, Path(name).name)
        path.write_text(text, "utf-8")
        prepared = await submit.prepare_submission(student, assignment=assignment, paths=[path])
        (checked,) = prepared.files
        prepared = submit.PreparedSubmission((replace(checked, file=replace(checked.file, name=name)),))
        item = await submit.submit_files(student, assignment=assignment, prepared=prepared)
        await submit.wait_for_submission(student, item=item, until=ItemState.ACCEPTED)


def hand_in(room: Classroom, student: Session, name: str = "main.c", text: str = "int main;") -> None:
    """Submit a new version of the classroom's assignment."""
    asyncio.run(submit_source(student, room.assignment, name, text))


def seen_by(room: Classroom, student: Session) -> GradeContent | None:
    """Return the grade that a student's own app decrypts."""
    grade = asyncio.run(load_assignment_details(student, assignment=room.assignment)).grade
    return None if grade is None else grade.content

"""Bulk download of an assignment's submissions: 200 encrypted files of 1 MB through a real node."""

import asyncio
import random
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path
from unittest.mock import patch

from lms_desktop.client import signin
from lms_desktop.client.courses import course
from lms_desktop.client.grading import bulk_download
from lms_desktop.client.people import people
from lms_desktop.client.people.people import NewPerson
from lms_desktop.client.session import Session
from lms_desktop.demo.school import DemoSchool
from lms_desktop.trust.primitives import random_bytes
from tests.client import pdfs
from tests.client.pdfs import grow_pdf
from tests.e2e.lab import Classroom, submit_file, temporary_classroom

SUBMISSIONS, QUICK = 200, 30
SIZE = 1_000_000


def measure(quick: bool) -> Mapping[str, float]:
    """Time the first download (`bulk_s`) and a repeat with all files present (`again_s`)."""
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder:
        return asyncio.run(_measure(Path(folder), QUICK if quick else SUBMISSIONS))


async def _measure(folder: Path, count: int) -> dict[str, float]:
    async with temporary_classroom(folder, ("A",)) as lab:
        students = await enrol_students(lab, count)
        for number, student in enumerate(students):
            extra = random.Random(number).randbytes(SIZE)
            path = grow_pdf(pdfs.sample(folder), folder / "work.pdf", extra)
            await submit_file(student, lab.assignment, path)
        durations = []
        for _ in range(2):
            started_at = time.perf_counter()
            result = await bulk_download.download_submissions(
                lab.instructor, assignment=lab.assignment, folder=folder / "downloads"
            )
            durations.append(time.perf_counter() - started_at)
        assert (result.skipped, result.failed) == (count, ())
    return {"submissions": count, "bulk_s": round(durations[0], 2), "again_s": round(durations[1], 2)}


async def enrol_students(lab: Classroom, count: int) -> list[Session]:
    """Create, sign in and enrol students, skipping the half-second passphrase derivation."""
    school: DemoSchool = lab.school
    with patch.object(signin, "wrap_person_keys", lambda *_keys, **_kwargs: random_bytes(200)):
        invitations = [
            await people.add_person(lab.admin, person=NewPerson(f"student{number}", f"Student {number}"))
            for number in range(count)
        ]
        students = [await school.first_sign_in(school.nodes[0], invitation) for invitation in invitations]
    numbers = tuple(student.person.number for student in students)
    await course.enrol(lab.instructor, course=lab.course, students=numbers)
    return students

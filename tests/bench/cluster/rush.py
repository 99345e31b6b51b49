"""A deadline rush: 30 students each submit 100 files of 200 kB, on three node processes.

Every receipt is then verified on another machine, and every file is read back.
"""

import asyncio
import contextlib
import io
import random
import statistics
import tempfile
import time
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from lms_desktop.cli import verify
from lms_desktop.client.courses import course
from lms_desktop.client.errors import InvalidInputError
from lms_desktop.client.files.preflight import CheckedFile, inspect_all
from lms_desktop.client.people import people
from lms_desktop.client.people.people import NewPerson
from lms_desktop.client.session import Session
from lms_desktop.client.submissions import receipts, submit
from lms_desktop.client.submissions.student_assignment import load_assignment_details
from lms_desktop.demo.school import wait_for_voters
from lms_desktop.protocol.local import ItemState
from tests.e2e.lab import Classroom, new_assignment, temporary_classroom
from tests.support.polling import eventually

STUDENTS = 30
FILES, SIZE = 100, 200_000
MACHINES = ("A", "B", "C")
MINUTE_S, QUICK_S = 60.0, 15.0
WAIT_S = 120.0
SEED = 22


@dataclass(frozen=True, slots=True)
class Student:
    """A signed-in student with files ready to submit."""

    session: Session
    data: Path  # the data folder of the student's node
    work: submit.PreparedSubmission


@dataclass(frozen=True, slots=True)
class SubmissionResult:
    """Seconds from submitting until the receipt and until durability, and the saved receipt's path."""

    receipt_s: float
    durable_s: float
    saved: Path


def measure(quick: bool) -> Mapping[str, float]:
    """Return receipt latencies for two rounds, and the numbers of verified and lost submissions.

    For `receipt_*`, students submit at random times within a minute (15 seconds if `quick`). For `at_once_*`,
    they all submit simultaneously.
    """
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder:
        return asyncio.run(_measure(Path(folder), QUICK_S if quick else MINUTE_S))


async def _measure(folder: Path, seconds: float) -> dict[str, float]:
    metrics: dict[str, float] = {}
    verified = 0
    async with temporary_classroom(folder, MACHINES) as lab:
        await wait_for_voters(lab.school.nodes)
        students = await _create_students(lab, folder)
        for name, spread in (("receipt", seconds), ("at_once", 0.0)):
            assignment = await new_assignment(lab)
            rng = random.Random(SEED)
            started_at = time.perf_counter()
            results = await asyncio.gather(
                *(_submit(entry, assignment, rng.uniform(0, spread), folder) for entry in students)
            )
            latencies = [result.receipt_s for result in results]
            metrics |= {
                f"{name}_median_s": round(statistics.median(latencies), 3),
                f"{name}_p95_s": round(sorted(latencies)[round(0.95 * len(latencies)) - 1], 3),
                f"{name}_worst_s": round(max(latencies), 3),
                f"{name}_safe_worst_s": round(max(result.durable_s for result in results), 3),
            }
            print(f"{name}: {len(results)} receipts in {time.perf_counter() - started_at:.1f} s, seed {SEED}")
            for index, (student, result) in enumerate(zip(students, results, strict=True)):
                other = students[(index + 1) % len(students)]  # on another machine
                verified += await _verify(student, result, other.data, assignment)
    return {**metrics, "true_receipts": verified, "lost": 2 * len(students) - verified}


async def _create_students(lab: Classroom, folder: Path) -> list[Student]:
    """Enrol 30 students, ten per machine, each with validated files."""
    machines, project = lab.school.nodes, folder / "project"
    project.mkdir()
    for number in range(FILES):
        (project / f"{number}.bin").write_bytes(random.Random(number).randbytes(SIZE))
    files = [item for item in await inspect_all([project]) if isinstance(item, CheckedFile)]
    invitations = [
        await people.add_person(lab.admin, person=NewPerson(f"student{number}", f"Student {number}"))
        for number in range(STUDENTS)
    ]
    students = []
    for number, invitation in enumerate(invitations):
        machine = machines[number % len(machines)]
        session = await lab.school.first_sign_in(machine, invitation)
        students.append(Student(session, machine.data, submit.PreparedSubmission(tuple(files))))
    student_ids = tuple(entry.session.person.number for entry in students)
    await course.enrol(lab.instructor, course=lab.course, students=student_ids)
    return students


async def _submit(student: Student, assignment: int, delay: float, folder: Path) -> SubmissionResult:
    session = student.session

    async def is_replicated() -> bool:
        with contextlib.suppress(InvalidInputError):
            return bool(await load_assignment_details(session, assignment=assignment))
        return False

    await eventually(is_replicated)
    await asyncio.sleep(delay)
    started_at = time.perf_counter()
    item = await submit.submit_files(session, assignment=assignment, prepared=student.work)
    item = await submit.wait_for_submission(session, item=item, until=ItemState.ACCEPTED, timeout_s=WAIT_S)
    version = (await load_assignment_details(session, assignment=assignment)).versions[0]
    receipt = await receipts.load_receipt(session, version=version, timeout_s=WAIT_S)
    received = time.perf_counter() - started_at
    await submit.wait_for_submission(session, item=item, timeout_s=WAIT_S)
    durable = time.perf_counter() - started_at
    saved = folder / f"{receipt.short_code}.pdf"
    saved.write_bytes(await receipts.render_receipt_pdf(session, receipt=receipt))
    return SubmissionResult(received, durable, saved)


async def _verify(student: Student, result: SubmissionResult, other_data: Path, assignment: int) -> bool:
    """Return whether the receipt verifies on another machine and exactly these files were stored once."""
    args = [str(result.saved), "--file", str(student.work.files[-1].path), "--data", str(other_data)]
    with contextlib.redirect_stdout(io.StringIO()):
        exit_code = await asyncio.to_thread(verify.main, args)
    (version,) = (await load_assignment_details(student.session, assignment=assignment)).versions
    work = await submit.open_own_submission(student.session, version=version)
    for file in work.files:
        await work.read(file)  # Reading verifies the hash.
    same = work.files == tuple(item.file for item in student.work.files)
    return exit_code == verify.EXIT_VALID and same

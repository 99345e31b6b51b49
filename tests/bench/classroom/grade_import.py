"""Previewing and importing a CSV file of 600 grades (100 with `--quick`) in a school of one computer.

Metrics:
    import_cpu_ms: The CPU time of the app and its node together.
"""

import asyncio
import tempfile
import time
from collections.abc import Mapping
from contextlib import closing
from pathlib import Path

import psutil

from lms_desktop.client.courses import course as courses
from lms_desktop.client.grading.grading_list import load_grading_list
from lms_desktop.client.grading.offline import grade_csv
from lms_desktop.client.people import people
from lms_desktop.demo.school import DemoSchool
from lms_desktop.school.courses.assignments import Assignment
from lms_desktop.school.courses.courses import Course
from tests.support.fast_kdf import derive_quickly, use_kdf

DAY_MS = 86_400_000


def measure(quick: bool) -> Mapping[str, float]:
    """Build a school and return all metrics."""
    use_kdf(derive_quickly)
    with (
        tempfile.TemporaryDirectory(prefix="lms-bench-") as folder,
        closing(DemoSchool(Path(folder), ("A",))) as school,
    ):
        return asyncio.run(_measure(school, Path(folder, "grades.csv"), 100 if quick else 600))


def _cpu_ms() -> float:
    app = psutil.Process()
    return 1000 * sum(sum(process.cpu_times()[:4]) for process in (app, *app.children(recursive=True)))


async def _measure(school: DemoSchool, path: Path, count: int) -> dict[str, float]:
    admin = await school.create()
    teacher, _students = await school.add_people(admin)
    points = {f"pupil{number}": 1 + number % 20 for number in range(count)}
    await people.add_people(
        admin,
        people=[people.NewPerson(name, f"{name} Lee") for name in points],
        on_progress=lambda _done: None,
        should_stop=lambda: False,
    )
    students = tuple(row.person for row in await people.list_accounts(admin) if row.username in points)
    course = (await courses.create_course(teacher, Course("Maths", "M", ""))).record_id
    await courses.enrol(teacher, course=course, students=students)
    content = Assignment("Test", "", None, int(time.time() * 1000) + DAY_MS, teacher.zone, 2000)
    assignment = (await courses.add_assignment(teacher, course=course, content=content)).record_id
    lines = [f"{username},{score},Well done\n" for username, score in points.items()]
    await asyncio.to_thread(path.write_text, "username,points,feedback\n" + "".join(lines), encoding="utf-8")

    started = _cpu_ms()
    preview = await grade_csv.preview_import(teacher, assignment=assignment, path=path)
    await grade_csv.import_grades(teacher, preview=preview)
    spent = _cpu_ms() - started

    rows = (await load_grading_list(teacher, assignment=assignment)).rows
    saved = {row.username: row.saved_grade.points for row in rows if row.saved_grade}
    assert saved == {username: 100 * score for username, score in points.items()}
    return {"import_cpu_ms": spent}

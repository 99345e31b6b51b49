"""CPU time of app and node to open gradebooks of 400 x 20 and 2,000 x 60, each in new processes.

One real student's rows are copied in the tables to make the others. Every copy is decrypted separately.
The metric is the `gradebook_first_screen_ms` of `school_year`.
"""

import asyncio
import compileall
import json
import sqlite3
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from contextlib import closing
from pathlib import Path

import msgspec

from lms_desktop.client.grading import grades
from tests.bench.against import ROOT
from tests.bench.school_year.school import SchoolYear, YearCourse, prose
from tests.e2e.lab import new_assignment, submit_file, temporary_classroom
from tests.support.fast_kdf import derive_quickly, use_kdf

# Table: (the column that names the student, the other columns that differ in a copy)
COPIED = {
    "school_people": ("person", ()),
    "school_enrolments": ("student", ()),
    "school_submission_status": ("student", ("submission", "grade", "released")),
    "school_submissions": ("student", ("submission",)),
    "school_grades": ("student", ("grade", "submission")),
    "school_items": ("student", ("item",)),
    "school_item_recipients": ("recipient", ("item",)),
}


def measure(quick: bool) -> Mapping[str, float]:
    """Return the metrics of each size, or of the smaller one if `quick`."""
    use_kdf(derive_quickly)
    compileall.compile_dir(ROOT / "lms_desktop", quiet=1)  # or the first size would pay for it
    metrics = {}
    for students, assignments in ((400, 20), (2_000, 60))[: 1 if quick else 2]:
        with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder:
            for name, value in asyncio.run(_measure(Path(folder), students, assignments)).items():
                metrics[name.replace("gradebook", f"{students}x{assignments}")] = value
    return metrics


async def _measure(folder: Path, students: int, assignments: int) -> dict[str, float]:
    async with temporary_classroom(folder, ("guest",)) as classroom:
        staff, (student,), (node,) = classroom.instructor, classroom.students, classroom.school.nodes
        work = folder / "work.txt"
        work.write_text(prose(100), "utf-8")
        for number in range(assignments):
            assignment = await new_assignment(classroom) if number else classroom.assignment
            await submit_file(student, assignment, work)
            (row,) = (await grades.load_grading_roster(staff, assignment=assignment)).rows
            await grades.save_grade_draft(
                staff, assignment=assignment, row=row, points=25 * number, feedback=prose(30)
            )
            await grades.release_grades(
                staff, preview=await grades.preview_release(staff, assignment=assignment)
            )
        node.kill()
        _copy_student(node.data / "ledger.db", student.person.number, students - 1)
        await node.restart()
        username = staff.person.username
        year = SchoolYear(
            [], {username: classroom.passphrase(username)}, [YearCourse(classroom.course, username, [])]
        )
        (folder / year.FILE).write_bytes(msgspec.json.encode(year))
        arguments = map(str, (folder, "gradebook", node.pid, node.pid))
        command = (sys.executable, "-m", "tests.bench.school_year.window", *arguments)
        return dict(json.loads(await asyncio.to_thread(subprocess.check_output, command)))


def _copy_student(path: Path, student: int, copies: int) -> None:
    with closing(sqlite3.connect(path, timeout=30)) as db, db:
        db.executescript("PRAGMA cache_size = -400000; PRAGMA synchronous = OFF")
        for table, (owner, ids) in COPIED.items():
            changed = {name: f"{name} / 2 + n * 1000000000000037" for name in ids}
            changed |= {owner: "1000 + n", "username": "username || n", "name": "name || n"}
            columns = [
                changed.get(row[1], f'"{row[1]}"') for row in db.execute(f"PRAGMA table_info({table})")
            ]
            db.execute(
                f"INSERT INTO {table} WITH copies (n) AS "
                "(SELECT 1 UNION ALL SELECT n + 1 FROM copies WHERE n < ?) "
                f"SELECT {', '.join(columns)} FROM {table}, copies WHERE {owner} = ?",
                (copies, student),
            )

"""Time to import a 2,000-row roster with 50 invalid rows and save the invitations, on three nodes."""

import asyncio
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

from lms_desktop.client.people import people
from lms_desktop.client.people.roster import importer
from lms_desktop.demo.school import DemoSchool, wait_for_voters

MACHINES = ("A", "B", "C")
INVALID_ROWS = 50


def measure(quick: bool) -> Mapping[str, float]:
    """Return the duration of each stage and the numbers of accepted and invalid rows."""
    with tempfile.TemporaryDirectory(prefix="lms-bench-", ignore_cleanup_errors=True) as folder:
        return asyncio.run(_measure(Path(folder), 400 if quick else 2_000))


async def _measure(folder: Path, students: int) -> dict[str, float]:
    school = DemoSchool(folder / "school", MACHINES)
    try:
        admin = await school.create_cluster()
        await wait_for_voters(school.nodes)
        path = folder / "students.csv"
        path.write_text(make_roster_csv(students), encoding="utf-8")
        started_at = time.perf_counter()
        preview = await importer.preview_students(admin, path=path)
        previewed_at = time.perf_counter()
        result = (await importer.import_roster(admin, preview)).invited
        imported_at = time.perf_counter()
        await people.save_invitations(
            admin, invitations=result.invitations, destination=folder / "slips.pdf", per_page=3
        )
        saved_at = time.perf_counter()
        assert len(result.invitations) == students - INVALID_ROWS
        assert not result.rejected
        assert not result.pending
        return {
            "people": len(result.invitations),
            "bad_rows": len(preview.skipped),
            "preview_s": round(previewed_at - started_at, 3),
            "import_s": round(imported_at - previewed_at, 3),
            "slips_s": round(saved_at - imported_at, 3),
            "all_s": round(saved_at - started_at, 3),
        }
    finally:
        await asyncio.to_thread(school.close)


def make_roster_csv(students: int) -> str:
    """Return a roster with 50 invalid rows: a bad username, no name, a duplicate or an unknown role."""
    bad = (
        "Nobody Known,has spaces,",
        ",no.name,",
        "Twice Named,student.0,",
        "Wrong Role,wrong.role,headmaster",
    )
    rows = [f"Student Number {number},student.{number}," for number in range(students - INVALID_ROWS)]
    step = len(rows) // INVALID_ROWS
    for number in range(INVALID_ROWS):
        rows.insert(1 + number * (step + 1), bad[number % len(bad)])
    return "name,login,role\n" + "\n".join(rows) + "\n"

"""Log and blob growth while thirty students work for an hour on three nodes. The hour is simulated."""

import asyncio
import os
import tempfile
from collections.abc import Mapping
from pathlib import Path

from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.workspaces.presence import PresenceReporter
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.demo.school import wait_for_voters
from tests.bench.exam import enrol_students, measure_log_bytes
from tests.e2e.lab import Classroom, new_assignment, temporary_classroom
from tests.support.fast_kdf import derive_quickly, use_kdf

FILES, IMAGE_BYTES = 20, 500_000


def measure(quick: bool) -> Mapping[str, float]:
    """Each student adds 20 source files and an image, then changes one file every five minutes."""
    use_kdf(derive_quickly)
    with tempfile.TemporaryDirectory(prefix="lms-bench-", ignore_cleanup_errors=True) as folder:
        return asyncio.run(_measure(Path(folder), 2 if quick else 30))


async def _measure(folder: Path, count: int) -> dict[str, float]:
    async with temporary_classroom(folder, ("A", "B", "C")) as lab:
        await wait_for_voters(lab.school.nodes)
        students = await enrol_students(lab, count)
        row = await get_assignment(lab.instructor, await new_assignment(lab))
        log_before, minute = await measure_log_bytes(lab), 0
        workspaces = [Workspace(student, row, lambda: minute * 60) for student in students]
        reporters = list(map(PresenceReporter, workspaces))
        for workspace in workspaces:
            await workspace.open()
            (workspace.folder.path / "image.bin").write_bytes(os.urandom(IMAGE_BYTES))
            for number in range(FILES):
                _edit(workspace, number)
        for minute in range(5, 66, 5):  # The last round is the sign-out.
            for workspace in workspaces:
                _edit(workspace, minute // 5)
            await asyncio.gather(*(workspace.sync(checkpoint=minute > 60) for workspace in workspaces))
            for workspace in workspaces:
                while workspace.unsynced:
                    await workspace.sync()
            await asyncio.gather(*(reporter.report() for reporter in reporters))
        for workspace in workspaces:
            for item in await workspace.session.pending():
                await workspace.session.wait_for_outcome(item, "")
            assert len(await workspace.history()) == 8
        return {
            "students": count,
            "hour_log_mb": (await measure_log_bytes(lab) - log_before) / 1e6,
            "copies_of_unchanged_file": _count_images(lab) / count,
        }


def _edit(workspace: Workspace, number: int) -> None:
    (workspace.folder.path / f"module_{number}.py").write_text(os.urandom(1_000).hex())


def _count_images(lab: Classroom) -> int:
    return sum(
        path.stat().st_size >= IMAGE_BYTES for path in (lab.school.nodes[0].data / "blobs/chunks").rglob("*")
    )

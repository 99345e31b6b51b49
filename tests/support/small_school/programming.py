"""Submissions for the demo's Python assignment that are ready to autograde."""

import asyncio
import tempfile
from collections.abc import Awaitable, Callable, Sequence
from pathlib import Path

from lms_desktop.client.courses.course import get_assignment
from lms_desktop.client.session import Session
from lms_desktop.client.workspaces.workspace import Workspace
from lms_desktop.demo.content.programming import SOLUTION, publish_programming

SUBMISSIONS = (SOLUTION.replace("len(items))", "len(items) - 1)"), SOLUTION, f"import numpy\n\n{SOLUTION}")


async def seed_programming(
    instructor: Session,
    students: Sequence[Session],
    course: int,
    due: int,
    submit: Callable[[Session, int, Path], Awaitable[object]],
) -> int:
    """Publish the assignment, let up to three students submit, and return its ID."""
    assignment = await publish_programming(instructor, course, due)
    with tempfile.TemporaryDirectory() as folder:
        for student, source in zip(students, SUBMISSIONS, strict=False):
            await submit(student, assignment, _write(folder, source))
    return assignment


async def start_workspace(student: Session, assignment: int) -> Workspace:
    """Give a student unfinished work that fails one test."""
    workspace = Workspace(student, await get_assignment(student, assignment))
    await workspace.open()
    await asyncio.to_thread(_write, str(workspace.folder.path), SUBMISSIONS[0])
    await workspace.sync(checkpoint=True)
    return workspace


def _write(folder: str, source: str) -> Path:
    path = Path(folder, "main.py")
    path.write_text(source, "utf-8")
    return path

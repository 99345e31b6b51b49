"""Damages a node's files and tables in the ways that no error reveals."""

import os
import sqlite3
from contextlib import closing
from pathlib import Path

from lms_desktop.demo.nodes import DemoNode
from lms_desktop.protocol.local import ItemState
from tests.e2e.lab import Classroom, submit_file
from tests.node.launcher import node_command
from tests.support.polling import eventually


def read_chunks(node: DemoNode) -> dict[Path, bytes]:
    """Return the content of each of a node's chunk files."""
    return {path: path.read_bytes() for path in (node.data / "blobs" / "chunks").glob("*/" + "?" * 64)}


def delete_chunks(node: DemoNode) -> None:
    """Do what a virus scanner would."""
    for path in read_chunks(node):
        path.unlink()


def zero_chunks(node: DemoNode) -> None:
    """Do what a failing disk would."""
    for path, content in read_chunks(node).items():
        path.write_bytes(bytes(len(content)))


async def submit_large_file(room: Classroom) -> None:
    """Hand in a file that needs a chunk file, and wait until every node has that."""
    essay = room.school.folder / "essay.txt"
    essay.write_text(os.urandom(200_000).hex())
    await submit_file(room.students[0], room.assignment, essay, until=ItemState.ACCEPTED)
    await eventually(lambda: all(map(read_chunks, room.school.nodes)))


def change_points(node: DemoNode, assignment: int) -> None:
    """Change one bit of an assignment's 20 points, inside an intact page of a stopped node."""
    with closing(sqlite3.connect(node.data / "ledger.db")) as db, db:
        sql = "SELECT content FROM school_revisions WHERE item = ?"
        (content,) = db.execute(sql, (assignment,)).fetchone()
        changed = content.replace(b"\xcd\x07\xd0", b"\xcd\x0f\xd0")
        assert changed != content
        db.execute("UPDATE school_revisions SET content = ? WHERE item = ?", (changed, assignment))


async def restart_with_checks(node: DemoNode, **settings) -> None:
    """Restart a node so that it runs the checks that are due at once."""
    node.stop()
    node.command = node_command(check_at_once=True, tutor_worker=False, **settings)
    await node.restart()

"""Unpacks a golden school, starts it on a different computer and checks its exports."""

import shutil
import sys
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from unittest.mock import patch

import msgspec

from lms_desktop.demo.nodes import DemoNode, create_demo_nodes
from tests.node.launcher import node_command
from tests.support.files.archives import export_archive
from tests.upgrade.golden.release import ARCHIVE_FILE, EXPECTED_FILE, GoldenSchool
from tests.upgrade.next_release import Release


def unpack(release: Path, folder: Path) -> GoldenSchool:
    shutil.unpack_archive(release / ARCHIVE_FILE, folder)
    return msgspec.json.decode((release / EXPECTED_FILE).read_bytes(), type=GoldenSchool)


@contextmanager
def another_computer(folder: Path, now_ms: int, program: Release | None = None) -> Iterator[DemoNode]:
    """Start a node with other hardware, address and time zone, and set all clocks to `now_ms`.

    It runs `program`, or else this build.
    """
    ahead_ms = now_ms - time.time_ns() // 1_000_000
    (node,) = create_demo_nodes(folder, ("A",), command=node_command(ahead_ms=ahead_ms, fake_hardware=True))
    if program is not None:
        node.command = program.module_command(*node.command[2:])
    if sys.platform != "darwin":  # macOS has only one loopback address by default
        node.host = "127.0.0.2"
    with closing(node), patch("time.time", lambda: time.time_ns() / 1e9 + ahead_ms / 1000):
        with patch.dict("os.environ", TZ="NZST-12"):
            node.start()
        yield node


async def assert_exports(node: DemoNode, golden: GoldenSchool, folder: Path) -> None:
    """A golden school has every type of record, so this runs every exporter."""
    mia, yusuf, omar = [await golden.sign_in(node, name) for name in ("mia", "yusuf", "omar")]
    for user in (mia, omar):
        archive = await export_archive(user, mia.person.number, folder)
        for text in (
            "Checked again.",
            "See my notes.",
            "What is it?",
            "The axis is tilted.",
            "Half a thought",
            "Half an answer",
        ):
            assert text in archive, text
        assert "Yusuf" not in archive
        assert bool(archive.omissions) == (user is mia), "the questions of her open quiz are withheld"
        assert all("not been released" in omission for omission in archive.omissions), archive.omissions
    for user in (yusuf, omar):
        archive = await export_archive(user, yusuf.person.number, folder)
        assert ("Not released." in archive) == (user is omar)
        assert mia.person.name not in archive

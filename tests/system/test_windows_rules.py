"""Rules of Windows that Linux and Wine lack, modelled so that they are checked everywhere."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

import lms_desktop
from lms_desktop.system.subprocesses import subprocess_environment
from lms_desktop.tutor.llm import model_store
from tests.support.timeouts import WAIT_S
from tests.tutor.model_folders import write_model

WATCHERS = {
    "subprocess": "from lms_desktop.system.parent_pipe import exit_with_parent\nexit_with_parent(7)",
    "service": "from lms_desktop.system.shutdown import on_stop_request\n"
    "on_stop_request(lambda: os._exit(7), watch_stdin=True)",
}
PROGRAM = """
import asyncio, os

async def main():
    exec({watcher!r})
    print(os.read(0, 1), flush=True)  # As numpy's Fortran runtime, this would wait for the parent's pipe.
    await asyncio.Event().wait()

asyncio.run(main())
"""


@pytest.mark.parametrize("kind", WATCHERS)
def test_a_process_that_watches_its_parent_leaves_stdin_free(kind):
    command = [sys.executable, "-c", PROGRAM.format(watcher=WATCHERS[kind])]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(command, env=subprocess_environment(), **pipes) as process:
        assert process.stdout.readline().strip() == b"b''"
        assert process.poll() is None
        process.stdin.close()
        assert process.wait(WAIT_S) == 7


def test_the_service_can_read_a_model_that_an_administrator_added(tmp_path, monkeypatch):
    """On Windows, a folder made with mode 0o700 admits only its creator, even after a rename or chmod."""
    private = set()
    mkdir = os.mkdir

    def mkdir_as_on_windows(path, mode=0o777, **options):
        mkdir(path, mode, **options)
        if mode == 0o700 or Path(path).parent.stat().st_ino in private:
            private.add(Path(path).stat().st_ino)

    source = write_model(tmp_path / "small")
    monkeypatch.setattr(os, "mkdir", mkdir_as_on_windows)
    model_store.add_model(source, tmp_path / "tutor")
    assert model_store.active_model_path(tmp_path / "tutor").stat().st_ino not in private


def test_no_folder_of_the_service_is_private_to_its_creator():
    package = Path(lms_desktop.__file__).parent
    sources = [*(package / "node").rglob("*.py"), *(package / "tutor" / "llm").rglob("*.py")]
    pattern = re.compile(r"0o700|mkdtemp|TemporaryDirectory")
    assert [path.name for path in sources if pattern.search(path.read_text("utf-8"))] == []

"""Programs behave as in a desktop Python, within limits and without access to the computer."""

import random
import shutil
import socket
import tempfile
import tomllib
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest

from lms_desktop.resources import resource
from lms_desktop.sandbox import image
from lms_desktop.sandbox.messages import RunLimits, RunOutcome
from lms_desktop.sandbox.process import RunResult, Sandbox
from lms_desktop.system.limited_process import ProcessCancelledError
from tests.support.machines.busy_cpu import busy_loops, needs_affinity


def execute(sandbox: Sandbox, source: str, **options: Any) -> RunResult:
    return sandbox.run({"main.py": source.encode()}, "main.py", **options)


def test_everyday_programs_work(sandbox: Sandbox, subtests: pytest.Subtests) -> None:
    for source, expected in {
        "import statistics, sqlite3; print(statistics.mean([1, 3]))": "2\n",
        "from functools import cache\n@cache\ndef f(n): return n and f(n - 1) + 1\nprint(f(900))": "900\n",
        "import os, time; os.system('cls'); print(time.process_time() >= 0)": "True\n",
        "import time; t = time.time(); time.sleep(100); print(time.time() - t >= 100)": "True\n",
        "f = open(1, 'w'); f.write('never closed')": "never closed",
        "open('a', 'w').write('é€'); print(open('a').read(), end=''); exit()": "é€",
        "import os; print(os.listdir())": "['main.py']\n",
        "try:\n while True: print(input('?'))\nexcept EOFError: print('end')": "é\nend\n",
        "import io, sys; sys.stdout = io.TextIOWrapper(sys.stdout.buffer); print(input('?'))": "é\n",
        "import os\ntry: open('')\nexcept FileNotFoundError: print(os.path.exists(''))": "False\n",
        "print(open(0).read())": "é\n",
    }.items():
        with subtests.test(source):
            result = execute(sandbox, source, stdin="é")
            assert (result.text("stdout", "stderr"), result.outcome) == (expected, RunOutcome.OK)
    files = {"main.py": b"import calendar", "calendar.py": b"print('mine')"}
    assert sandbox.run(files, "main.py").text("stdout") == "mine\n"


@pytest.mark.slow
def test_mistakes_end_the_run_and_keep_earlier_output(sandbox: Sandbox, subtests: pytest.Subtests) -> None:
    limits = RunLimits(fuel=15 * 10**8, output=5_000, disk=1 << 20, files=20, memory=96 << 20)
    for source, outcome in {
        "while True: pass": RunOutcome.TIMEOUT,
        "while True: print('x' * 99)": RunOutcome.OUTPUT_LIMIT,
        "x = [0] * 10**10": RunOutcome.MEMORY,
        "x = []\nwhile True: x.append('x' * 10**6)": RunOutcome.MEMORY,
        "def f(): f()\nf()": RunOutcome.ERROR,
        "while True:\n try: input()\n except: pass": RunOutcome.NEEDS_INPUT,
        "open('a', 'w').write('x' * 2**21)": RunOutcome.DISK_LIMIT,
        "for n in range(30): open(str(n), 'w')": RunOutcome.DISK_LIMIT,
        "import maths": RunOutcome.ERROR,
        "import numpy": RunOutcome.UNSUPPORTED,
        "import keyboard": RunOutcome.UNSUPPORTED,
        "import os; os.getlogin()": RunOutcome.UNSUPPORTED,
        "import os; os.get_login()": RunOutcome.ERROR,
        "from signal import alarm": RunOutcome.UNSUPPORTED,
        "import zoneinfo; zoneinfo.ZoneInfo('Europe/Paris')": RunOutcome.UNSUPPORTED,
        "import functools, sys; sys.setrecursionlimit(9999)\n"
        "f = functools.cache(lambda n: n and f(n - 1)); f(3000)": RunOutcome.UNSUPPORTED,
        "import seaborn": RunOutcome.UNSUPPORTED,
        "import turtle, tkinter": RunOutcome.UNSUPPORTED,
        "import threading; threading.Thread().start()": RunOutcome.UNSUPPORTED,
        "import asyncio; asyncio.run(asyncio.sleep(0))": RunOutcome.UNSUPPORTED,
        "import random; random.sample(range(10**10), 1)": RunOutcome.UNSUPPORTED,
    }.items():
        with subtests.test(source):
            result = execute(sandbox, f"print('start')\n{source}", limits=limits)
            assert result.outcome is outcome, result.text("stderr")
            assert result.text("stdout").startswith("start\n")


def test_waiting_is_limited_by_the_wall_clock(sandbox: Sandbox) -> None:
    waiting = execute(
        sandbox, "import time; time.sleep(99)", mode="interactive", limits=RunLimits(wall_s=0.2)
    )
    assert waiting.outcome is RunOutcome.TIMEOUT
    assert execute(sandbox, "").outcome is RunOutcome.OK


def test_files_environment_and_network_are_out_of_reach(
    sandbox: Sandbox, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SECRET", "1")
    (secret := tmp_path / "secret").touch()
    with socket.create_server(("127.0.0.1", 0)) as server:
        for source in (
            f"open({secret.as_posix()!r})",
            "open('../stdin')",
            "import os; os.environ['SECRET']",
            f"import socket; socket.socket().connect({server.getsockname()})",
        ):
            assert execute(sandbox, source).outcome is not RunOutcome.OK, source
    for name in (str(secret), "../escaped"):
        assert sandbox.run({name: b"x", "main.py": b""}, "main.py").outcome is RunOutcome.UNSUPPORTED
    assert secret.read_bytes() == b""


def test_cancelling_leaves_no_files(
    sandbox: Sandbox, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    (tmp_path / "lms-sandbox-99999999-abandoned").mkdir()
    with pytest.raises(ProcessCancelledError):
        execute(sandbox, "input()", mode="interactive", on_events=lambda _events: sandbox.stop.set())
    assert not list(tmp_path.glob("lms-sandbox-*"))


def test_an_unwritable_installation_is_explained(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "file").touch()
    monkeypatch.setattr(image, "IMAGE_FOLDER", tmp_path / "file")
    with pytest.raises(image.SandboxUnavailableError, match="writable"):
        image.prepare_image()


def test_the_image_version_follows_the_pinned_toolchain() -> None:
    project = tomllib.loads((Path(__file__).parents[2] / "pyproject.toml").read_text("utf-8"))["project"]
    assert set(image.TOOLCHAIN) <= set(project["dependencies"])


def test_children_share_the_instruction_limit(sandbox: Sandbox, subtests: pytest.Subtests) -> None:
    work = "for n in range(200_000): pass"
    child = f"subprocess.run(['python', '-c', {work!r}])"
    endless = "['python', '-c', 'while True: pass']"
    nested = f"import subprocess\n{work}\n{child}"
    one_child = execute(sandbox, f"import subprocess\n{child}")
    limits = RunLimits(fuel=one_child.fuel_used * 3 // 2)
    for source, outcome in {
        child: RunOutcome.OK,
        f"{child}\n{child}": RunOutcome.TIMEOUT,
        f"{work}\n{child}": RunOutcome.TIMEOUT,
        f"{child}\n{work}": RunOutcome.TIMEOUT,
        f"subprocess.Popen({endless})": RunOutcome.TIMEOUT,
        f"try: subprocess.run({endless}, timeout=1)\nexcept Exception: pass": RunOutcome.TIMEOUT,
        f"subprocess.run(['python', '-c', {nested!r}])": RunOutcome.UNSUPPORTED,
        f"for n in 1, 2: subprocess.Popen(['python', '-c', {nested!r}])": RunOutcome.TIMEOUT,
    }.items():
        with subtests.test(source):
            result = execute(sandbox, f"import subprocess\n{source}", limits=limits)
            assert result.outcome is outcome
            assert limits.fuel // 2 < result.fuel_used <= limits.fuel


def test_the_image_version_follows_every_source(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    sources = shutil.copytree(resource("sandbox"), tmp_path / "sandbox", ignore=shutil.ignore_patterns("__*"))
    paths = [image.image_path()]
    monkeypatch.setattr(image, "resource", tmp_path.joinpath)
    assert image.image_path() == paths[0]
    for file in sources.iterdir():
        file.write_bytes(file.read_bytes() + b"\n")
        paths.append(image.image_path())
    assert len(set(paths)) == len(paths) > 1


def test_runs_start_alike_and_leave_nothing_behind(sandbox: Sandbox) -> None:
    source = (
        "import builtins, os, random, sys, time\n"
        "print(random.random(), hash('a'), os.environ['HOME'], hasattr(builtins, 'left'))\n"
        "print(0 <= time.process_time() < 500, os.listdir('/tmp'))\n"
        "builtins.left = os.environ['HOME'] = 'behind'; open('/tmp/left', 'w'); time.sleep(500)"
    )
    first, second = (execute(sandbox, source) for _run in range(2))
    assert (first.outcome, first.text("stdout")) == (second.outcome, second.text("stdout"))
    number, _hash, *rest = first.text("stdout").split()
    assert (float(number), rest) == (random.Random(0).random(), ["/work", "False", "True", "[]"])
    source = "import random; print(random.random())"
    assert len({execute(sandbox, source, mode="interactive").text("stdout") for _run in range(2)}) == 2


def test_a_program_may_have_modules_named_like_those_of_the_driver(sandbox: Sandbox) -> None:
    files = {"main.py": b"import lib.use", "lib/use.py": b"import runner, ties", "runner.py": b"print(1)"}
    result = sandbox.run(files, "main.py")
    assert result.text("stdout") == "1\n"
    assert "No module named 'ties'" in result.text("stderr")


@needs_affinity
@pytest.mark.slow
def test_a_busy_computer_times_out_only_a_program_that_is_stuck() -> None:
    work = "import time\nend = time.monotonic() + 3\nwhile time.monotonic() < end: sum(range(9999))"
    limits = RunLimits(fuel=10**11, wall_s=2)
    with closing(Sandbox()) as sandbox:
        execute(sandbox, "pass")  # builds the image if necessary
    with busy_loops(6), closing(Sandbox()) as sandbox:
        assert execute(sandbox, work, mode="interactive", limits=limits).outcome is RunOutcome.OK
        asleep = execute(sandbox, "import time; time.sleep(900)", mode="interactive", limits=limits)
        assert asleep.outcome is RunOutcome.TIMEOUT

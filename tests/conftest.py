"""What every test shares: Qt needs no display, people speak English, no example of Hypothesis is judged by
the clock, a failed test ends, keys are made and children started quickly, the app is patient, the longest
files run first, and what shares machines runs in one process."""

import asyncio
import gc
import os
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import zmq
from hypothesis import HealthCheck, settings

from lms_desktop import processes
from lms_desktop.demo import seats
from lms_desktop.loop import selector_loop
from lms_desktop.views import load_qt
from tests.quick_children import Forked
from tests.quick_keys import derive_once, derive_quickly, use

gc.set_threshold(50_000)  # imports make much, and little of it is garbage
os.environ.setdefault("QT_QPA_PLATFORM", "offscreen")
load_qt()
for _products in ("OMP_NUM_THREADS", "OPENBLAS_NUM_THREADS"):
    os.environ.setdefault(_products, "1")  # threads of products spin while other files' tests have the cores
os.environ |= {"LANGUAGE": "en", "LC_ALL": "C.UTF-8"}  # tests read English, whoever runs them
signal.signal(signal.SIGINT, signal.default_int_handler)  # else children of tests in the background ignore it
if sys.platform == "win32":  # as the product has it: the default loop cannot wait for ZeroMQ's sockets

    class _Loops(asyncio.DefaultEventLoopPolicy):
        def new_event_loop(self) -> asyncio.AbstractEventLoop:
            return selector_loop()

    asyncio.set_event_loop_policy(_Loops())

settings.register_profile("lms", deadline=None, print_blob=True, suppress_health_check=[HealthCheck.too_slow])
settings.load_profile("lms")

# A test that fails may leave a ZeroMQ context to the collector, together with its open sockets; pyzmq's
# finalizer then waits for them for ever. Such a context ends with the process instead.
zmq.Context.__del__ = lambda context: None  # type: ignore[method-assign]

HERE = Path(__file__).parent
ARGON2 = ("trust", "e2e/test_admin.py", "views/test_lost_work.py", "windows")
"""Where keys are made as in the product, whose own programs open them there; elsewhere it goes quickly."""

LONG = (
    "campaign",
    "e2e/test_admin.py",
    "e2e/test_asking.py",
    "e2e/test_bad_backups.py",
    "e2e/test_demo.py",
    "e2e/test_doctor.py",
    "e2e/test_drafts.py",
    "e2e/test_guest_seats.py",
    "e2e/test_held_copies.py",
    "e2e/test_kills.py",
    "e2e/test_lost_passphrase.py",
    "e2e/test_removed.py",
    "e2e/test_restore.py",
    "e2e/test_sleep.py",
    "e2e/test_story.py",
    "e2e/test_tasks.py",
    "e2e/test_waiting.py",
    "e2e/test_windows.py",
    "node/raft/model",
    "node/test_addresses.py",
    "node/test_bad_input.py",
    "node/test_many_disks.py",
    "node/test_next_version.py",
    "node/test_processes.py",
    "node/test_service.py",
    "node/test_set_back.py",
    "node/tutoring/test_answering.py",
    "node/tutoring/test_supervision.py",
    "packaging/test_bootstrap.py",
    "packaging/test_package.py",
    "tutor/test_documents.py",
    "tutor/test_quality.py",
    "tutor/test_relevance.py",
    "views/test_backup.py",
    "views/test_french.py",
    "views/test_lost_work.py",
    "views/test_walk.py",
)
"""What is marked `long`: plays, failing machines, backups, every screen, damaged PDFs, the tutor's
verdicts, set-up and packages."""

STARTED_ANEW = (*LONG, "client/test_preflight.py", "test_processes.py")
"""Where the program's children are started as in the product; elsewhere Linux forks them."""

LONGEST = (
    "node/test_many_disks.py",
    "e2e/test_story.py",
    "views/test_walk.py",
    "views",
    "e2e/test_kills.py",
    "node/test_set_back.py",
    "packaging/test_package.py",
    "e2e/test_tasks.py",
    "e2e/test_asking.py",
    "node/tutoring",
    "e2e/test_held_copies.py",
    "node/test_addresses.py",
    "e2e/test_windows.py",
    "sim/test_seeds",
    "node",
    "e2e",
    "campaign",
    "tutor",
    "sim",
)
"""Files and folders in the order of their beginning; the others follow, and fill what is left of the time."""
LAST_OF_THEIR_FOLDER = ("views/test_ask.py", "views/test_erasing.py")
"""The tutor reads the courses while the others run, with what they leave of the processor; after an erasure
it reads them anew."""

ON_ONE_LAB = (
    "app_killed",
    "drafts",
    "kills",
    "new_keys",
    "release",
    "returned_anywhere",
    "sleep",
    "staff_keys",
    "waiting",
)
ON_THE_VIEWS_SCHOOL = (
    "administrator",
    "ask",
    "asked",
    "awaited",
    "differing",
    "drafts",
    "entry",
    "erasing",
    "focus",
    "french",
    "gate",
    "groups",
    "handing_in",
    "inbox",
    "instructor",
    "it",
    "materials",
    "own_work",
    "questions",
    "restart",
    "student",
    "teaching",
    "tutor",
)
WITH_THE_ENCODER = ("draft", "encoder", "evidence", "generation", "index", "shown", "steps", "worker")
VIEWS_SCHOOL = "the school of the views"
GIVING_WAY = 5  # nice(2)
TOGETHER = {
    **{f"tests/e2e/test_{name}.py": "the lab of e2e" for name in ON_ONE_LAB},
    **{f"tests/sim/test_seeds_{part}.py": "what computes while nodes wait" for part in (1, 2, 3, 4)},
    **{f"tests/tutor/test_{name}.py": "the encoder" for name in WITH_THE_ENCODER},
    **{f"tests/views/test_{name}.py": VIEWS_SCHOOL for name in ON_THE_VIEWS_SCHOOL},
}
"""What one process runs, file after file: because making its machines, or loading its model, costs more than
waiting for a turn; the seeds, so that they fill the time in which other tests wait."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--rewrite", action="store_true", help="write what is held equal anew: scripted cases, tables"
    )


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config: pytest.Config, log: Any) -> object:
    """Hand the tests out file by file, but `TOGETHER`."""
    from xdist.scheduler import LoadFileScheduling

    scheduling = LoadFileScheduling(config, log)
    scheduling._split_scope = _unit
    return scheduling


def _unit(nodeid: str) -> str:
    file = nodeid.split("::", 1)[0]
    return TOGETHER.get(file, file)


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Do not even import long tests that are left out; but those of the views, which mypy does not read."""
    if config.getoption("markexpr").startswith("not long") and collection_path.is_relative_to(HERE):
        file = collection_path.relative_to(HERE).as_posix()
        if file.startswith(LONG) and not file.startswith("views/"):
            return True
    return None


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Mark what is long, and what needs Wine, and put the tests in their order."""
    items.sort(key=_turn)
    for item in items:
        if _file(item).startswith(LONG):
            item.add_marker(pytest.mark.long)
        if _file(item).startswith("windows/"):
            item.add_marker(pytest.mark.windows)


def pytest_collection_finish() -> None:
    """Let the app wait as long as a busy machine takes, and the collector pass over what stays anyhow."""
    gc.freeze()
    from tests.patience import be_patient  # by now the tests have loaded what they need of the app

    be_patient()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item) -> None:
    """The tests on the views' school follow one another and wait much: who runs others gives way to them."""
    if hasattr(item.config, "workerinput") and hasattr(os, "nice") and _unit(item.nodeid) != VIEWS_SCHOOL:
        os.setpriority(os.PRIO_PROCESS, 0, max(os.nice(0), GIVING_WAY))


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Say how keys are made of passphrases in this file, and how children are started."""
    use(derive_once if _file(item).startswith(ARGON2) else derive_quickly)
    forks = sys.platform == "linux" and not _file(item).startswith(STARTED_ANEW)
    for module in (processes, seats):
        vars(module)["Popen"] = Forked if forks else subprocess.Popen


def _file(item: pytest.Item) -> str:
    """Where an item stands, as seen from this folder."""
    return item.nodeid.split("::", 1)[0].removeprefix("tests/")


def _turn(item: pytest.Item) -> tuple[int, bool]:
    file = _file(item)
    turn = next((at for at, name in enumerate(LONGEST) if file.startswith(name)), len(LONGEST))
    return turn, file in LAST_OF_THEIR_FOLDER

"""Options and settings shared by all tests. The markers are described in `pyproject.toml`."""

import asyncio
import gc
import os
import signal
import subprocess
import sys

import pytest
import zmq
from hypothesis import HealthCheck, settings

from lms_desktop import processes
from lms_desktop.demo import seats
from lms_desktop.loop import selector_loop
from lms_desktop.views import load_qt
from tests.quick_children import Forked
from tests.quick_keys import derive_once, derive_quickly, use
from tests.templates import Templates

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

# A test that fails may leave a ZeroMQ context to the collector, together with its open sockets; pyzmq's
# finalizer then waits for them for ever. Such a context ends with the process instead.
zmq.Context.__del__ = lambda context: None  # type: ignore[method-assign]

DEFAULT_SEED = 1


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--rewrite", action="store_true", help="regenerate the files of expected results")
    parser.addoption("--seed", type=int, help="replace the fixed seed of randomised tests and Hypothesis")


@pytest.hookimpl(tryfirst=True)
def pytest_configure(config: pytest.Config) -> None:
    """Make Hypothesis independent of the machine's speed and of earlier runs."""
    seed = config.getoption("seed")
    if seed is not None:
        config.option.hypothesis_seed = seed
    settings.register_profile(
        "lms",
        database=None,
        deadline=None,
        derandomize=seed is None,
        print_blob=True,
        suppress_health_check=[HealthCheck.too_slow],
    )
    settings.load_profile("lms")


@pytest.fixture(scope="session")
def seed(pytestconfig: pytest.Config) -> int:
    """The seed for randomised tests. It is fixed unless `--seed` is given."""
    given: int | None = pytestconfig.getoption("seed")
    return DEFAULT_SEED if given is None else given


def pytest_collection_finish() -> None:
    """Exclude the imported modules from garbage collection."""
    gc.freeze()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    """Select the key derivation function and the subprocess launcher that the test's markers ask for."""
    markers = {marker.name for marker in item.iter_markers()}
    use(derive_once if "real_kdf" in markers else derive_quickly)
    forks = sys.platform == "linux" and not markers & {"real_subprocesses", "slow", "installer"}
    for module in (processes, seats):
        vars(module)["Popen"] = Forked if forks else subprocess.Popen


@pytest.fixture(scope="session")
def templates(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Templates:
    """Starts private copies of schools that are built once."""
    base = tmp_path_factory.getbasetemp()
    is_worker = hasattr(request.config, "workerinput")
    return Templates(base.parent if is_worker else base, tmp_path_factory.mktemp("schools"))

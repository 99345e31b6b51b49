"""Plays a story on a real school, and stops at the first difference from the oracle."""

import time
from collections.abc import AsyncIterator, Iterable, Iterator
from contextlib import asynccontextmanager, closing, contextmanager
from datetime import date
from pathlib import Path
from unittest.mock import patch

from lms_desktop.client.connection.timeouts import UNATTENDED
from lms_desktop.demo.school import DemoSchool
from tests.campaign.lab import FILES_PORT, PORT, Lab
from tests.e2e.gradebook.model.years import actions, checks
from tests.e2e.gradebook.model.years.actions import COMPUTERS, STORAGE_NODES
from tests.e2e.gradebook.model.years.driver import Driver, noon
from tests.e2e.gradebook.model.years.lab_driver import LabDriver
from tests.e2e.gradebook.model.years.oracle import Oracle
from tests.e2e.gui.term import clock
from tests.node.launcher import node_command
from tests.support.machines.network import NamespaceNetwork

FOUNDING_DAY = date(2030, 8, 1)


@contextmanager
def _shared_clock(clock_file: Path) -> Iterator[tuple[str, ...]]:
    """Make this process follow the clock that the driver moves. Yield the command of a node that does too."""
    clock.set_time(clock_file, noon(FOUNDING_DAY))
    with patch.multiple(time, time=time.time, time_ns=time.time_ns):
        clock.follow(clock_file)
        yield tuple(clock.with_clock(clock_file, list(node_command(tutor_worker=False))))


@asynccontextmanager
async def open_school(folder: Path, machines: tuple[str, ...] = ("A",)) -> AsyncIterator[Driver]:
    """Create an empty school on loopback."""
    clock_file = folder / "clock"
    with (
        _shared_clock(clock_file) as command,
        closing(DemoSchool(folder / "school", machines, command=command)) as school,
    ):
        admin = await school.create_cluster()
        with closing(Driver(school, admin, clock_file)) as driver:
            yield driver


@asynccontextmanager
async def open_lab(folder: Path, seed: int) -> AsyncIterator[LabDriver]:
    """Create an empty school whose computers each have a network namespace and a disk. This needs root."""
    clock_file = folder / "clock"
    with _shared_clock(clock_file) as command, closing(NamespaceNetwork(len(COMPUTERS))) as network:
        lab = Lab(
            folder / "school",
            network,
            COMPUTERS,
            [(PORT, FILES_PORT)] * len(COMPUTERS),
            disks=True,
            storage_nodes=STORAGE_NODES,
            node_argv=command,
            timeouts=UNATTENDED,
        )
        with closing(lab):
            admin = await lab.create_cluster()
            await lab.confirm_storage_nodes(admin)
            yield LabDriver(lab, admin, clock_file, network, seed)


async def play(driver: Driver, oracle: Oracle, story: Iterable[actions.Action]) -> None:
    """Play a story or its next part. Each action is printed, so pytest shows what led to a failure."""
    started_at = time.monotonic()
    for action in story:
        print(f"{time.monotonic() - started_at:6.1f} s", action, flush=True)
        oracle.apply(action)
        match action:
            case actions.Check(years):
                await checks.check_years(driver, oracle, years)
                await checks.check_lost_edits(driver, oracle, years)
            case actions.FallBehind(course):
                await driver.run(action)
                await checks.check_lost_edits(driver, oracle, (course.year,))
            case actions.CheckDocuments():
                await checks.check_documents(driver, oracle)
            case _:
                await driver.run(action)

"""Plays a story on a real school, and stops at the first difference from the oracle."""

import time
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager, closing
from datetime import date
from pathlib import Path
from unittest.mock import patch

from lms_desktop.demo.school import DemoSchool
from tests.e2e.gradebook.model.years import actions, checks
from tests.e2e.gradebook.model.years.driver import Driver, noon
from tests.e2e.gradebook.model.years.oracle import Oracle
from tests.e2e.gui.term import clock
from tests.node.launcher import node_command

FOUNDING_DAY = date(2030, 8, 1)


@asynccontextmanager
async def open_school(folder: Path, machines: tuple[str, ...] = ("A",)) -> AsyncIterator[Driver]:
    """Create an empty school. Its nodes and this process share a clock that the driver moves."""
    clock_file = folder / "clock"
    clock.set_time(clock_file, noon(FOUNDING_DAY))
    command = clock.with_clock(clock_file, list(node_command(tutor_worker=False)))
    school = DemoSchool(folder / "school", machines, command=tuple(command))
    with closing(school), patch.multiple(time, time=time.time, time_ns=time.time_ns):
        clock.follow(clock_file)
        yield Driver(school, await school.create_cluster(), clock_file)


async def play(driver: Driver, oracle: Oracle, story: Iterable[actions.Action]) -> None:
    """Play a story or its next part. Each action is printed, so pytest shows what led to a failure."""
    for action in story:
        print(action)
        oracle.apply(action)
        match action:
            case actions.Check(years):
                await checks.check_years(driver, oracle, years)
            case actions.CheckDocuments():
                await checks.check_documents(driver, oracle)
            case _:
                await driver.perform(action)

"""Two of three keepers were put back to yesterday's image: how long until the school is whole, or says so.

Four real node processes, one of them a workstation; a new school for each turn. `whole_*`: all are switched
on at once; from then until each has what the two forgot. `named_*`: the two were on alone and went on; from
the start of the others until each of the four names a machine that has more, which its screen then shows.
"""

import statistics
import tempfile
import time
from collections.abc import Callable, Mapping
from pathlib import Path

from lms_desktop.protocol.local import JoinSchool
from tests.node.processes import Lab, lab, until
from tests.node.test_many_disks import all_have, holder, set_back, start

TURNS, QUICK_TURNS = 8, 1


def measure(quick: bool) -> Mapping[str, float]:
    """The median and the worst of each."""
    figures = {}
    for name, morning in (("whole", _together), ("named", _alone)):
        spans = [_turn(morning) for _ in range(QUICK_TURNS if quick else TURNS)]
        figures |= {f"{name}_median_s": statistics.median(spans), f"{name}_worst_s": max(spans)}
    return figures


def _turn(morning: Callable[[Lab, set[str]], float]) -> float:
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder, lab(Path(folder), "ABC") as school:
        file = school.provisioning(school.machines[0])
        school.add("W").start().call(JoinSchool(file))
        until(lambda: school.machines[-1].number)
        school.agree()
        return morning(school, set_back(school, school.machines[:2]))


def _together(school: Lab, forgotten: set[str]) -> float:
    began = time.monotonic()
    start(school.machines)
    until(lambda: all_have(school, forgotten))
    return time.monotonic() - began


def _alone(school: Lab, _: set[str]) -> float:
    start(school.machines[:2])
    school.add_person(school.machines[0], "beside")
    began = time.monotonic()
    start(school.machines[2:])
    until(lambda: all(holder(machine)[0] for machine in school.machines))
    return time.monotonic() - began

"""Two of three keepers were put back three days: how long until the school is whole, or says so.

Five real node processes, a new school for each turn: of two workstations one was set back with the keepers.
`whole_*`: all are switched on at once; from then until each has what was forgotten. `named_*`: those three
were on alone and went on; from the start of the others until each of the five names a machine that has more,
which its screen then shows. `next_day_*`: they went on alone for a day, wrote less than they lost, and all
five are switched on at once; until each names a machine that remembers.
"""

import statistics
import tempfile
import time
from collections.abc import Callable, Mapping
from pathlib import Path

from lms_desktop.protocol.local import JoinSchool
from tests.node.processes import Lab, Process, lab, until
from tests.node.test_many_disks import a_day, all_have, holder, set_back, start

TURNS, QUICK_TURNS = 8, 1
SET_BACK = "ABV"
DAYS = 3


def measure(quick: bool) -> Mapping[str, float]:
    """The median and the worst of each."""
    figures: dict[str, float] = {}
    for name, morning in (("whole", _together), ("named", _alone), ("next_day", _next_day)):
        spans = [_turn(morning) for _ in range(QUICK_TURNS if quick else TURNS)]
        figures |= {f"{name}_median_s": statistics.median(spans), f"{name}_worst_s": max(spans)}
    return figures


def _turn(morning: Callable[[Lab, set[str]], float]) -> float:
    with tempfile.TemporaryDirectory(prefix="lms-bench-") as folder, lab(Path(folder), "ABC") as school:
        file = school.provisioning(school.machines[0])
        for name in "VW":
            school.add(name).start().call(JoinSchool(file))
            until(lambda: school.machines[-1].number)
        school.agree()
        return morning(school, set_back(school, _set_back(school), DAYS))


def _set_back(school: Lab) -> list[Process]:
    return [each for each in school.machines if each.name in SET_BACK]


def _together(school: Lab, forgotten: set[str]) -> float:
    began = time.monotonic()
    start(school.machines)
    until(lambda: all_have(school, forgotten))
    return time.monotonic() - began


def _alone(school: Lab, _: set[str]) -> float:
    start(_set_back(school))
    school.add_person(school.machines[0], "beside")
    school.agree()
    began = time.monotonic()
    start([each for each in school.machines if not each.running])
    return _until_named(school) - began


def _next_day(school: Lab, _: set[str]) -> float:
    a_day(school, _set_back(school), 1)
    began = time.monotonic()
    start(school.machines)
    return _until_named(school) - began


def _until_named(school: Lab) -> float:
    remember = {each.name for each in school.machines} - set(SET_BACK)
    until(lambda: all(holder(machine)[0] in remember for machine in school.machines))
    return time.monotonic()

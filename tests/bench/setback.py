"""Two of three keepers were put back to yesterday's image: how long until the school is whole, or says so.

Five real node processes, a new school for each turn: of two workstations one was set back with the keepers.
`whole_*`: all are switched on at once; from then until each has what was forgotten. `named_*`: those three
were on alone and went on; from the start of the others until each of the five names a machine that has more,
which its screen then shows.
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
SET_BACK = "ABV"


def measure(quick: bool) -> Mapping[str, float]:
    """The median and the worst of each."""
    figures: dict[str, float] = {}
    for name, morning in (("whole", _together), ("named", _alone)):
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
        return morning(school, set_back(school, [each for each in school.machines if each.name in SET_BACK]))


def _together(school: Lab, forgotten: set[str]) -> float:
    began = time.monotonic()
    start(school.machines)
    until(lambda: all_have(school, forgotten))
    return time.monotonic() - began


def _alone(school: Lab, _: set[str]) -> float:
    start([each for each in school.machines if each.name in SET_BACK])
    school.add_person(school.machines[0], "beside")
    school.agree()
    began = time.monotonic()
    start([each for each in school.machines if not each.running])
    until(lambda: all(holder(machine)[0] for machine in school.machines))
    return time.monotonic() - began

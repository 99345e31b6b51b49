"""Long campaigns: `python -m tests.sim --seeds 0:10000 --jobs 2`. A failing seed is printed; it replays
exactly.

`--mutants` instead breaks one rule of consensus after another and says in how many of the seeds that is
caught. `--world catastrophe` goes beyond the fault model: most voters lose their disks at once. In `--world
flood` one machine sends all that it can.
"""

from __future__ import annotations

import argparse
import logging
import sys
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from itertools import repeat
from multiprocessing import get_context

from tests.sim.campaign import Coverage, attempt
from tests.sim.catastrophe import Catastrophe
from tests.sim.flood import Flood
from tests.sim.mutants import CORNERS, FLOODS, FORGOTTEN, OUTSIDERS, TRAITORS, catches
from tests.sim.world import Report, World

WORLDS = {"faults": World, "catastrophe": Catastrophe, "flood": Flood}


def campaign(seeds: range, outcomes: Iterator[Report | str]) -> int:
    """Print what became of these; how many failed."""
    coverage, failed = Coverage(), []
    started = time.monotonic()
    for seed, outcome in zip(seeds, outcomes, strict=True):
        if isinstance(outcome, Report):
            coverage.add(outcome)
        else:
            failed.append(seed)
            print(outcome, flush=True)
    minutes = (time.monotonic() - started) / 60
    print("\n".join(coverage.lines()))
    print(f"{len(seeds)} seeds, {len(failed)} failed {failed}, {len(seeds) / minutes:.0f} seeds/minute")
    return len(failed)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.sim", description=__doc__)
    parser.add_argument("--seeds", default="0:300", metavar="A:B", help="from A up to, not including, B")
    parser.add_argument("--jobs", type=int, default=1, metavar="N", help="processes at a time")
    parser.add_argument("--mutants", action="store_true", help="break each rule, and count who notices")
    parser.add_argument("--world", choices=WORLDS, default="faults", help="what goes wrong")
    chosen = parser.parse_args()
    logging.disable()  # the alarms of simulated machines
    seeds = range(*(int(part) for part in chosen.seeds.split(":")))
    with ProcessPoolExecutor(chosen.jobs, get_context("spawn"), logging.disable) as pool:
        if not chosen.mutants:
            run = partial(attempt, world=WORLDS[chosen.world])
            outcomes = pool.map(run, seeds) if chosen.jobs > 1 else map(run, seeds)
            return 1 if campaign(seeds, iter(outcomes)) else 0
        uncaught = 0
        for name, switch in {**CORNERS, **OUTSIDERS, **TRAITORS, **FORGOTTEN, **FLOODS}.items():
            by = Counter(filter(None, pool.map(catches, repeat(switch), seeds)))
            print(f"{name}: caught in {by.total()} of {len(seeds)} seeds, by {dict(by)}", flush=True)
            uncaught += not by
        return 1 if uncaught else 0


if __name__ == "__main__":
    sys.exit(main())

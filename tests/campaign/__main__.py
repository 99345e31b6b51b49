"""Run a fault-injection campaign, or with `--minutes` a soak test without faults.

Prints the seed, each fault and summary statistics; the same seed gives the same schedule. If any write is
lost, duplicated or reordered, or any read is wrong, it lists the violations, keeps the working folder and
exits with status 1.
"""

import argparse
import asyncio
import shutil
import sys
import tempfile
import time
from pathlib import Path

from tests.campaign.lab import ViolationError
from tests.campaign.run import Campaign
from tests.campaign.schedule import FaultKind
from tests.campaign.soak import SoakTest
from tests.campaign.wipes import WipeCampaign
from tests.support.fast_kdf import derive_quickly, use_kdf
from tests.support.machines.network import REQUIREMENTS, can_use_namespaces


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.campaign", description=__doc__.splitlines()[0])
    parser.add_argument("--faults", type=int, default=200)
    parser.add_argument("--minutes", type=float, help="run a soak test without faults for this long")
    parser.add_argument(
        "--wipes", action="store_true", help="check that wiping a synced workstation loses nothing"
    )
    parser.add_argument("--seed", type=int, default=time.time_ns() % (1 << 31))
    parser.add_argument("--machines", type=int, choices=(3, 5), default=5)
    parser.add_argument("--pace", type=float, default=1.0, help="scale factor for fault durations")
    parser.add_argument(
        "--only", nargs="+", type=FaultKind, choices=FaultKind, default=(), help="inject only these kinds"
    )
    network = parser.add_mutually_exclusive_group()
    network.add_argument(
        "--namespaces", action="store_true", help="require network namespaces for partitions"
    )
    network.add_argument("--loopback", action="store_true", help="skip network faults")
    options = parser.parse_args()
    namespaces = not options.loopback and can_use_namespaces()
    if options.namespaces and not namespaces:
        parser.error(f"--namespaces {REQUIREMENTS}")
    folder = Path(tempfile.mkdtemp(prefix="lms-campaign-"))

    def log(message: str) -> None:
        print(message, flush=True)

    try:
        if options.minutes:
            print(asyncio.run(SoakTest(folder, options.seed, log).run(options.minutes)))
        elif options.wipes:
            use_kdf(derive_quickly)
            wipes = WipeCampaign(folder, options.seed, options.faults, namespaces=namespaces, log=log)
            done = asyncio.run(wipes.run())
            print(f"Seed {options.seed} lost nothing:", ", ".join(f"{n} {kind}" for kind, n in done.items()))
        else:
            campaign = Campaign(
                folder,
                options.seed,
                options.faults,
                options.machines,
                namespaces=namespaces,
                pace=options.pace,
                only=options.only,
                log=log,
            )
            print(asyncio.run(campaign.run()))
    except ViolationError as violation:
        print(f"VIOLATION with seed {options.seed}; {folder} is kept\n{violation}", flush=True)
        return 1
    shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())

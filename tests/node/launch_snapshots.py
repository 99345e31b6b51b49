"""Run a node that takes frequent snapshots: `python -m tests.node.launch_snapshots INTERVAL AHEAD_MS ...`."""

import sys
from dataclasses import replace

from lms_desktop.cli.node import parse_options
from lms_desktop.node import service
from lms_desktop.node.machine.runtime import SYSTEM_CLOCK
from lms_desktop.node.machine.timeouts import Timeouts
from tests.node.launch_skewed import skewed_clock


def main() -> int:
    interval, ahead_ms = map(int, sys.argv[1:3])
    timeouts = Timeouts(snapshot_interval_entries=interval, snapshot_delay_s=0)
    clock = skewed_clock(ahead_ms) if ahead_ms else SYSTEM_CLOCK
    return service.run(replace(parse_options(sys.argv[3:]), clock=clock, timeouts=timeouts))


if __name__ == "__main__":
    sys.exit(main())

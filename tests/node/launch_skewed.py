"""Run a node with a skewed clock: `python -m tests.node.launch_skewed AHEAD_MS NODE-ARGUMENTS`.

The monotonic clock is also advanced past the grace period for time synchronisation.
"""

import sys
from dataclasses import replace

from lms_desktop.cli.node import parse_options
from lms_desktop.node import service
from lms_desktop.node.consensus.validation import TIME_SYNC_GRACE_MS
from lms_desktop.node.machine.runtime import SYSTEM_CLOCK, Clock


def skewed_clock(ahead_ms: int) -> Clock:
    return Clock(
        lambda: SYSTEM_CLOCK.monotonic_ms() + TIME_SYNC_GRACE_MS, lambda: SYSTEM_CLOCK.utc_ms() + ahead_ms
    )


def main() -> int:
    return service.run(replace(parse_options(sys.argv[2:]), clock=skewed_clock(int(sys.argv[1]))))


if __name__ == "__main__":
    sys.exit(main())

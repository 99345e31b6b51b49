"""`lms-desktop demo-node`: the internal command with which the demo plays its school's first weeks."""

import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from lms_desktop.cli.node import parse_options
from lms_desktop.demo.clock import read_clock
from lms_desktop.node import service
from lms_desktop.node.machine.identity import KEY_FILE
from lms_desktop.node.machine.runtime import SYSTEM_CLOCK, Clock
from lms_desktop.node.storage.database import LEDGER_FILE
from lms_desktop.system import filesystem

EXIT_REFUSED = 2


def main(clock_file: str, arguments: Sequence[str]) -> int:
    """Run an ordinary node whose wall clock follows a `PastClock`, and return the exit status.

    It must never set the time of a real school, so it needs an unused data folder and a loopback address.
    """
    options = parse_options(arguments)
    is_new = not any(filesystem.exists(options.data / name) for name in (KEY_FILE, LEDGER_FILE))
    if not is_new or options.host != "127.0.0.1" or options.provision is not None:
        print("A demo node can only start a new school on 127.0.0.1.", file=sys.stderr)
        return EXIT_REFUSED
    clock = Clock(SYSTEM_CLOCK.monotonic_ms, read_clock(Path(clock_file)), SYSTEM_CLOCK.utc_ms)
    return service.run(replace(options, clock=clock))

"""A node that signals processes when a submission reaches a named trace point.

Usage: `python -m tests.e2e.fault_injecting_node NODE-ARGUMENTS`. To arm it, write a file named `kill-at` next
to the data folder, containing the trace point, the number of hits to skip, comma-separated process IDs and a
signal name. The file is deleted before the first signal is sent.
"""

import os
import signal
import sys
from dataclasses import replace
from pathlib import Path

from lms_desktop.cli.node import parse_options
from lms_desktop.node import service

TRIGGER_FILE = "kill-at"


def main(arguments: list[str]) -> int:
    """Run the node."""
    trigger = Path(arguments[arguments.index("--data") + 1]).parent / TRIGGER_FILE
    hits: dict[str, int] = {}

    def trace(point: str) -> None:
        try:
            target, skip, victims, signal_name = trigger.read_text().split()
        except (FileNotFoundError, ValueError):  # Not armed, or the file is still being written.
            return
        if point != target:
            return
        hits[point] = hits.get(point, 0) + 1
        if hits[point] > int(skip):
            hits.clear()
            trigger.unlink()
            for victim in victims.split(","):
                os.kill(int(victim), signal.Signals[signal_name])

    return service.run(replace(parse_options(arguments), trace=trace))


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

"""Run a benchmark: `python -m tests.bench NAME [--quick] [--against COMMIT] [--json FILE]`.

NAME is a module of this folder (`class_` for `class`) with `measure(quick: bool) -> Mapping[str, float]`,
keys with their unit at the end where it is not plain from the name. Prints a table for people; `--json`
writes one flat object for programs.
"""

import argparse
import importlib
import json
import keyword
import platform
import sys
import time
from collections.abc import Mapping
from pathlib import Path

import psutil
import zmq

from tests.bench.against import PAIRS, PAIRS_QUICK, NotMeasured, compare, shown

NAMES = (
    "app",
    "backup",
    "bulk",
    "catchup",
    "class",
    "cluster",
    "coldstart",
    "demo",
    "failover",
    "flood",
    "frozen",
    "generation",
    "grading",
    "guests",
    "hosts",
    "idle",
    "learners",
    "machines",
    "people",
    "relevance",
    "retrieval",
    "rush",
    "safety",
    "scans",
    "setback",
    "submit",
    "tutor",
    "windows",
    "year",
)


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.bench", description=__doc__.splitlines()[0])
    parser.add_argument("name", choices=NAMES)
    parser.add_argument("--quick", action="store_true", help="end within 50 s")
    parser.add_argument("--long", action="store_true", help="what takes ten minutes (failover)")
    parser.add_argument("--seconds", type=float, help="for how long (machines)")
    parser.add_argument("--installed", metavar="COMMAND", help="measure this one, not the source (machines)")
    parser.add_argument("--program", metavar="COMMAND", help="measure this lms-desktop as well (machines)")
    parser.add_argument("--against", metavar="COMMIT", help="measure that build too, in turns with this one")
    parser.add_argument("--pairs", type=int, help=f"turns of --against: {PAIRS}, with --quick {PAIRS_QUICK}")
    parser.add_argument("--json", type=Path, metavar="FILE", help="write the figures as one flat JSON object")
    arguments = parser.parse_args()
    module = importlib.import_module(
        f"tests.bench.{arguments.name}" + "_" * keyword.iskeyword(arguments.name)
    )
    started = time.monotonic()
    document = {"bench": arguments.name, "machine": machine(), "quick": arguments.quick}
    if arguments.against is not None:
        options = [f"--{name}" for name in ("quick", "long") if getattr(arguments, name)]
        pairs = arguments.pairs or (PAIRS_QUICK if arguments.quick else PAIRS)
        try:
            compared = compare(arguments.name, arguments.against, *options, pairs=pairs)
        except NotMeasured as error:
            print(error, file=sys.stderr)
            return 1
        _print_title(arguments.name, started)
        compared.show(arguments.against)
        _write(arguments.json, {**document, "against": arguments.against, **compared.flat()})
        return 0
    own = {
        name: value
        for name in ("seconds", "installed", "program")
        if (value := getattr(arguments, name)) is not None
    }
    figures: Mapping[str, float] = (
        module.measure_long() if arguments.long else module.measure(arguments.quick, **own)
    )
    _print_title(arguments.name, started)
    width = max(map(len, figures))
    for name, value in figures.items():
        print(f"  {name:<{width}}  {shown(value):>12}")
    _write(arguments.json, {**document, **figures})
    return 0


def _print_title(name: str, started: float) -> None:
    print(f"\n{name} on {machine()}, {time.monotonic() - started:.0f} s")


def _write(file: Path | None, document: Mapping[str, object]) -> None:
    if file is not None:
        file.write_text(json.dumps(document, indent=1) + "\n", encoding="utf-8")


def machine() -> str:
    """What the figures were measured on, in a line."""
    memory = psutil.virtual_memory().total / 2**30
    return (
        f"{platform.system()} {platform.machine()}, {_processor()}, {psutil.cpu_count()} cores, "
        f"{memory:.0f} GB; "
        f"Python {platform.python_version()}, ZeroMQ {zmq.zmq_version()}"
    )


def _processor() -> str:
    try:
        lines = Path("/proc/cpuinfo").read_text(encoding="utf-8").splitlines()
    except OSError:
        return platform.processor() or "unknown processor"
    return next(
        (line.partition(":")[2].strip() for line in lines if line.startswith("model name")), "processor"
    )


if __name__ == "__main__":
    sys.exit(main())

"""Run a benchmark: `python -m tests.bench NAME [--quick] [--against COMMIT] [--json FILE]`.

`MODULES` gives the module of each NAME, which defines `measure(quick: bool) -> Mapping[str, float]`. Metric
names end in their unit. Results are printed as a table, and `--json` also writes them as one flat object.
"""

import argparse
import importlib
import json
import platform
import sys
import time
from collections.abc import Mapping
from pathlib import Path

import psutil
import zmq

from tests.bench.against import PAIRS, PAIRS_QUICK, MeasurementError, compare, format_metric

MODULES = {
    "answers": "tutor.answers",
    "app": "startup.app",
    "autograde": "classroom.autograde",
    "checking": "tutor.checking",
    "cluster": "cluster.cluster",
    "computers_off": "cluster.computers_off",
    "conversations": "tutor.conversations",
    "demo": "startup.demo",
    "everything": "everything",
    "exam": "classroom.exam",
    "failover": "cluster.failover",
    "gateway": "web.gateway",
    "grade_import": "classroom.grade_import",
    "gradebook": "classroom.gradebook",
    "indexing": "tutor.indexing",
    "languages": "tutor.languages",
    "lesson": "classroom.lesson",
    "links": "cluster.links",
    "llm_memory": "tutor.llm_memory",
    "pages": "classroom.pages",
    "paper": "paper.paper",
    "relevance": "tutor.relevance",
    "revision": "tutor.revision",
    "rush": "cluster.rush",
    "safety": "tutor.safety",
    "safety_languages": "tutor.safety_languages",
    "school_year": "school_year",
    "spelling": "startup.spelling",
    "stalls": "cluster.stalls",
    "upgrade": "cluster.upgrade",
    "whole_class": "tutor.whole_class",
}
"""The module of each benchmark, relative to this package."""


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.bench", description=__doc__.splitlines()[0])
    parser.add_argument("name", choices=MODULES)
    parser.add_argument("--quick", action="store_true", help="finish within 50 s (links: two minutes)")
    parser.add_argument("--long", action="store_true", help="run the ten-minute variant (failover)")
    parser.add_argument("--frozen", action="store_true", help="measure a frozen computer (school_year)")
    parser.add_argument("--aged", action="store_true", help="measure a five-year-old school (school_year)")
    parser.add_argument(
        "--folder",
        type=Path,
        help="the data to use (answers, checking, everything, indexing, languages, paper, revision)",
    )
    parser.add_argument("--steps", metavar="PATTERN", help="time only the matching steps (everything)")
    parser.add_argument("--sizes", metavar="LIST", help="the schools, such as usual,large (everything)")
    parser.add_argument("--conversations", metavar="LIST", help='such as "heat:1,4 solutions" (revision)')
    parser.add_argument("--plain", action="store_true", help="measure a plain prompt (revision)")
    parser.add_argument("--against", metavar="COMMIT", help="compare with this commit in alternating runs")
    parser.add_argument(
        "--against-python",
        default=sys.executable,
        metavar="FILE",
        help="run COMMIT with this Python, if it needs other packages",
    )
    parser.add_argument(
        "--pairs",
        type=int,
        help=f"pairs of runs for --against (default {PAIRS}, or {PAIRS_QUICK} with --quick)",
    )
    parser.add_argument("--json", type=Path, metavar="FILE", help="write the metrics as one flat JSON object")
    arguments = parser.parse_args()
    module = importlib.import_module(f"tests.bench.{MODULES[arguments.name]}")
    started = time.monotonic()
    document = {"bench": arguments.name, "machine": describe_machine(), "quick": arguments.quick}
    names = ("steps", "sizes", "conversations")
    bench_options = {name: value for name in names if (value := getattr(arguments, name))}
    if arguments.folder:
        bench_options["folder"] = arguments.folder.resolve()
    if arguments.against is not None:
        flags = ("quick", "long", "frozen", "aged")
        options = [f"--{name}" for name in flags if getattr(arguments, name)]
        options += [f"--{name}={value}" for name, value in bench_options.items()]
        pairs = arguments.pairs or (PAIRS_QUICK if arguments.quick else PAIRS)
        try:
            comparison = compare(
                arguments.name, arguments.against, *options, pairs=pairs, python=arguments.against_python
            )
        except MeasurementError as error:
            print(error, file=sys.stderr)
            return 1
        _print_title(arguments.name, started)
        comparison.print_table(arguments.against)
        _write(arguments.json, {**document, "against": arguments.against, **comparison.to_json()})
        return 0
    if arguments.plain:
        bench_options["plain"] = True
    measure = module.measure_frozen if arguments.frozen else module.measure
    if arguments.aged:
        measure = module.measure_aged
    metrics: Mapping[str, float] = (
        module.measure_long() if arguments.long else measure(arguments.quick, **bench_options)
    )
    _print_title(arguments.name, started)
    width = max(map(len, metrics))
    for name, value in metrics.items():
        print(f"  {name:<{width}}  {format_metric(value):>12}")
    _write(arguments.json, {**document, **metrics})
    return 0


def _print_title(name: str, started: float) -> None:
    print(f"\n{name} on {describe_machine()}, {time.monotonic() - started:.0f} s")


def _write(file: Path | None, document: Mapping[str, object]) -> None:
    if file is not None:
        file.write_text(json.dumps(document, indent=1) + "\n", encoding="utf-8")


def describe_machine() -> str:
    """Return a one-line description of the hardware and software."""
    memory = psutil.virtual_memory().total / 2**30
    return (
        f"{platform.system()} {platform.machine()}, {_cpu_model()}, {psutil.cpu_count()} cores, "
        f"{memory:.0f} GB; "
        f"Python {platform.python_version()}, ZeroMQ {zmq.zmq_version()}"
    )


def _cpu_model() -> str:
    try:
        lines = Path("/proc/cpuinfo").read_text(encoding="utf-8").splitlines()
    except OSError:
        return platform.processor() or "unknown CPU"
    return next(
        (line.partition(":")[2].strip() for line in lines if line.startswith("model name")), "unknown CPU"
    )


if __name__ == "__main__":
    sys.exit(main())

"""Two builds measured in turns on this machine, so that what disturbs it disturbs both.

The other build is a commit in a git worktree of its own. This build's benchmark drives both; where it cannot
drive the other, that one's own does. A benchmark with a file `NAME_turns.py` stays up in both builds, which
take many short turns, so that a few per cent can be told.
"""

import contextlib
import json
import os
import random
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from subprocess import PIPE

ROOT = Path(__file__).resolve().parents[2]
PAIRS, PAIRS_QUICK = 5, 3
Pair = tuple[Mapping[str, float], Mapping[str, float]]
"""Figures of this build, and of the other."""


class NotMeasured(Exception):
    """A build that cannot be measured; the message says which and why. `build` is its folder, if any."""

    def __init__(self, words: str, build: Path | None = None) -> None:
        super().__init__(words)
        self.build = build


@dataclass(frozen=True, slots=True)
class Compared:
    """One figure of both builds: the median of each, and this build's part of the other's in each pair."""

    now: float
    before: float
    ratios: tuple[float, ...]  # none where the other's figure is 0

    @property
    def ratio(self) -> float:
        """The median of the pairs."""
        return statistics.median(self.ratios)


@dataclass(frozen=True, slots=True)
class Comparison:
    """What two builds have in common, and the names of what only one of them tells."""

    figures: Mapping[str, Compared]
    only_now: tuple[str, ...]
    only_before: tuple[str, ...]

    @classmethod
    def of(cls, pairs: Sequence[Pair]) -> "Comparison":
        """Compare each figure by the pairs in which both have it."""
        found: defaultdict[str, list[tuple[float, float]]] = defaultdict(list)
        for one, other in pairs:
            for name in filter(other.__contains__, one):
                found[name].append((one[name], other[name]))
        figures = {
            name: Compared(
                statistics.median(now for now, _ in values),
                statistics.median(before for _, before in values),
                tuple(now / before for now, before in values if before),
            )
            for name, values in found.items()
        }
        now, before = ({name for pair in pairs for name in pair[side]} - set(found) for side in (0, 1))
        return cls(figures, tuple(sorted(now)), tuple(sorted(before)))

    def flat(self) -> dict[str, float | list[str]]:
        """For `--json`: of each figure NAME, NAME_before, NAME_ratio, NAME_ratio_min and NAME_ratio_max."""
        document: dict[str, float | list[str]] = {}
        for name, figure in self.figures.items():
            document |= {name: figure.now, f"{name}_before": figure.before}
            if figure.ratios:
                document |= {
                    f"{name}_ratio": figure.ratio,
                    f"{name}_ratio_min": min(figure.ratios),
                    f"{name}_ratio_max": max(figure.ratios),
                }
        return {**document, "only_now": list(self.only_now), "only_before": list(self.only_before)}

    def show(self, commit: str) -> None:
        """Print the table for people."""
        width = max(map(len, (*self.figures, "")))
        print(f"  {'':<{width}}  {'now':>12}  {commit[:12]:>12}  {'ratio':>7}  (least to most)")
        for name, each in self.figures.items():
            ratios = (
                f"{each.ratio:>7.2f}  ({min(each.ratios):.2f} to {max(each.ratios):.2f})"
                if each.ratios
                else ""
            )
            print(f"  {name:<{width}}  {shown(each.now):>12}  {shown(each.before):>12}  {ratios}")
        for lacks, names in ((commit, self.only_now), ("this build", self.only_before)):
            if names:
                print(f"  {lacks} lacks {', '.join(names)}")


def shown(value: float) -> str:
    """A figure as a table has it."""
    return f"{value:,.0f}" if abs(value) >= 100 else f"{value:,.3f}"


def compare(name: str, commit: str, *options: str, pairs: int) -> Comparison:
    """Run a benchmark on this build and on the commit's, so many times each. Raises NotMeasured."""
    with beside(commit) as other:
        pair = _turns if _turns_of(name).exists() else _runs
        done: list[Pair] = []
        for number in range(1, pairs + 1):
            try:
                done += pair(other, name, options)
            except NotMeasured as error:
                if number > 1 or error.build != other:
                    raise
                print(f"{commit} is measured by its own benchmark, which may differ", flush=True)
                shutil.rmtree(other / "tests")
                _git(other, "checkout", "--", "tests")
                done += pair(other, name, options)
            print(f"pair {number} of {pairs} is done", flush=True)
    return Comparison.of(done)


def _runs(other: Path, name: str, options: Sequence[str]) -> list[Pair]:
    """One whole run of each build. Raises NotMeasured."""
    before = _run(other, name, options)
    return [(_run(ROOT, name, options), before)]


def _turns(other: Path, name: str, options: Sequence[str]) -> list[Pair]:
    """All turns of both builds; chance says which of two is first. Raises NotMeasured."""
    command = (sys.executable, "-P", str(_turns_of(name)), *options)
    with contextlib.ExitStack() as stack:
        running = {
            build: stack.enter_context(
                subprocess.Popen(command, cwd=build, env=environment(build), stdin=PIPE, stdout=PIPE)
            )
            for build in (ROOT, other)
        }
        pairs: list[Pair] = []
        while True:
            taken = {build: _turn(build, running[build]) for build in random.sample(list(running), 2)}
            now, before = taken[ROOT], taken[other]
            if now is None or before is None:
                return pairs
            pairs.append((now, before))


def _turn(build: Path, running: subprocess.Popen[bytes]) -> dict[str, float] | None:
    """The figures of the next turn, None after the last. Raises NotMeasured."""
    assert running.stdin is not None
    assert running.stdout is not None
    with contextlib.suppress(BrokenPipeError):
        os.write(running.stdin.fileno(), b"\n")
    line = next((line for line in running.stdout if line.startswith(b"{")), None)
    if line is None and running.wait():
        raise NotMeasured(f"a turn failed in {build}", build)
    return None if line is None else dict(json.loads(line))


def _turns_of(name: str) -> Path:
    return ROOT / "tests" / "bench" / f"{name}_turns.py"


@contextlib.contextmanager
def beside(commit: str) -> Iterator[Path]:
    """A folder that holds the commit with this build's tests, and goes at the end. Raises NotMeasured."""
    with tempfile.TemporaryDirectory(prefix="lms-against-", ignore_cleanup_errors=True) as folder:
        where = Path(folder, "build")
        _git(ROOT, "worktree", "add", "--detach", "--quiet", str(where), commit)
        try:
            shutil.rmtree(where / "tests")
            shutil.copytree(ROOT / "tests", where / "tests", ignore=shutil.ignore_patterns("__pycache__"))
            for build in (ROOT, where):
                _compile(build)
            yield where
        finally:
            _git(ROOT, "worktree", "remove", "--force", str(where))


def _git(folder: Path, *arguments: str) -> None:
    done = subprocess.run(("git", "-C", str(folder), *arguments), capture_output=True, text=True)
    if done.returncode:
        raise NotMeasured(done.stderr.strip())


def environment(build: Path) -> dict[str, str]:
    """Ours, with the build's own package, and with compiled code kept: a benchmark starts many processes."""
    kept = {name: value for name, value in os.environ.items() if name != "PYTHONDONTWRITEBYTECODE"}
    return {**kept, "PYTHONPATH": str(build)}


def _compile(build: Path) -> None:
    command = (sys.executable, "-m", "compileall", "-q", "lms_desktop", "tests")
    subprocess.run(command, cwd=build, env=environment(build), check=False)


def _run(build: Path, name: str, options: Sequence[str]) -> dict[str, float]:
    """The figures of one run. Raises NotMeasured."""
    with tempfile.TemporaryDirectory() as folder:
        file = Path(folder, "figures.json")
        command = (sys.executable, "-m", "tests.bench", name, *options, "--json", str(file))
        done = subprocess.run(
            command, cwd=build, env=environment(build), stdout=PIPE, stderr=subprocess.STDOUT
        )
        if done.returncode or not file.exists():
            said = done.stdout.decode("utf-8", "replace").strip()
            raise NotMeasured(f"{name} failed in {build}:\n{said[-2_000:]}", build)
        document = json.loads(file.read_bytes())
    return {key: float(value) for key, value in document.items() if type(value) in (int, float)}

"""Paired comparison of two builds, using the current benchmark for both where possible."""

import shutil
import subprocess
from pathlib import Path

import pytest

from tests.bench import against

BENCH = """
import json, sys
from lms_desktop import SECONDS
{more}
json.dump({{"bench": "x", "quick": True, "start_s": SECONDS, "{key}": 1.0}}, open(sys.argv[-1], "w"))
"""
TURNS = """
import json, sys
from lms_desktop import SECONDS
from tests.bench.x import TIMES
for _, figures in zip(sys.stdin, [{"start_s": TIMES * SECONDS}, {"start_s": 2 * SECONDS}, {"memory_mb": 50}]):
    print(json.dumps(figures), flush=True)
"""


def _build(root: Path, *, seconds: float, key: str, extra_code: str = "") -> None:
    for name, text in (
        ("lms_desktop/__init__.py", f"SECONDS = {seconds}"),
        ("tests/__init__.py", ""),
        ("tests/bench/__main__.py", BENCH.format(key=key, more=extra_code)),
        ("tests/bench/x.py", f"from lms_desktop import SECONDS\n{extra_code}\nTIMES = 1"),
    ):
        file = root / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text, "ascii")


@pytest.fixture
def repository(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A repository with one commit, whose benchmark reports a 4 s startup."""
    if shutil.which("git") is None:
        pytest.skip("git is not installed")
    monkeypatch.setattr(against, "ROOT", tmp_path)
    _build(tmp_path, seconds=4.0, key="old_s")
    for args in (("init", "--quiet"), ("add", "."), ("commit", "--quiet", "-m", "first")):
        name = ("-c", "user.name=Mia", "-c", "user.email=mia@school.example")
        subprocess.run(("git", "-C", str(tmp_path), *name, *args), check=True)
    return tmp_path


def test_baseline_is_measured_with_current_benchmark(repository: Path) -> None:
    _build(repository, seconds=1.0, key="new_s")
    comparison = against.compare("x", "HEAD", pairs=2)
    metrics = comparison.to_json()
    assert (metrics["start_s"], metrics["start_s_before"], metrics["start_s_ratio"]) == (1.0, 4.0, 0.25)
    assert (comparison.only_now, comparison.only_before) == ((), ())
    listed = subprocess.run(
        ("git", "-C", str(repository), "worktree", "list"), capture_output=True, text=True
    )
    assert len(listed.stdout.splitlines()) == 1, "the baseline worktree was not removed"


def test_incompatible_baseline_falls_back_to_its_own_benchmark(
    repository: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    _build(repository, seconds=1.0, key="new_s", extra_code="assert SECONDS < 2")
    comparison = against.compare("x", "HEAD", pairs=1)
    assert comparison.metrics["start_s"].ratio == 0.25
    assert (comparison.only_now, comparison.only_before) == (("new_s",), ("old_s",))
    comparison.print_table("HEAD")
    assert "HEAD lacks new_s" in capsys.readouterr().out


@pytest.mark.parametrize("extra_code", ["", "assert SECONDS < 2"], ids=["by this benchmark", "by its own"])
def test_long_running_builds_are_measured_alternately(
    repository: Path, extra_code: str, capfd: pytest.CaptureFixture[str]
) -> None:
    _build(repository, seconds=1.0, key="new_s", extra_code=extra_code)
    (repository / "tests/bench/x_turns.py").write_text(TURNS, "ascii")
    comparison = against.compare("x", "HEAD", pairs=2)
    assert {name: metric.ratios for name, metric in comparison.metrics.items()} == {
        "start_s": (0.25,) * 4,
        "memory_mb": (1.0,) * 2,
    }
    assert "Traceback" not in "".join(capfd.readouterr())


def test_failed_turn_of_current_build_reports_its_cause(repository: Path) -> None:
    _build(repository, seconds=1.0, key="new_s", extra_code="assert SECONDS > 2, 'too fast'")
    (repository / "tests/bench/x_turns.py").write_text(TURNS, "ascii")
    with pytest.raises(against.MeasurementError, match="too fast"):
        against.compare("x", "HEAD", pairs=1)


def test_ratio_is_median_of_paired_ratios() -> None:
    pairs = [({"start_s": now}, {"start_s": before}) for now, before in ((1, 2), (3, 4), (9, 10))]
    metrics = against.Comparison.from_pairs(pairs).to_json()
    assert [metrics[f"start_s_ratio{suffix}"] for suffix in ("", "_min", "_max")] == [0.75, 0.5, 0.9]


def test_unknown_commit_is_named_in_error(repository: Path) -> None:
    with pytest.raises(against.MeasurementError, match="no-such-commit"):
        against.compare("x", "no-such-commit", pairs=1)

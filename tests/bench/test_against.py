"""Two builds are compared by pairs, with one benchmark where it can drive both."""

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


def _build(root: Path, *, seconds: float, key: str, more: str = "") -> None:
    for name, text in (
        ("lms_desktop/__init__.py", f"SECONDS = {seconds}"),
        ("tests/__init__.py", ""),
        ("tests/bench/__main__.py", BENCH.format(key=key, more=more)),
        ("tests/bench/x.py", f"from lms_desktop import SECONDS\n{more}\nTIMES = 1"),
    ):
        file = root / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text, "ascii")


@pytest.fixture
def repository(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A repository whose one commit starts in 4 s."""
    if shutil.which("git") is None:
        pytest.skip("git is not installed")
    monkeypatch.setattr(against, "ROOT", tmp_path)
    _build(tmp_path, seconds=4.0, key="old_s")
    for words in (("init", "--quiet"), ("add", "."), ("commit", "--quiet", "-m", "first")):
        name = ("-c", "user.name=Mia", "-c", "user.email=mia@school.example")
        subprocess.run(("git", "-C", str(tmp_path), *name, *words), check=True)
    return tmp_path


def test_the_commit_is_measured_by_the_present_benchmark(repository: Path) -> None:
    _build(repository, seconds=1.0, key="new_s")
    compared = against.compare("x", "HEAD", pairs=2)
    figures = compared.flat()
    assert (figures["start_s"], figures["start_s_before"], figures["start_s_ratio"]) == (1.0, 4.0, 0.25)
    assert (compared.only_now, compared.only_before) == ((), ())
    listed = subprocess.run(
        ("git", "-C", str(repository), "worktree", "list"), capture_output=True, text=True
    )
    assert len(listed.stdout.splitlines()) == 1, "the commit's folder is left behind"


def test_a_commit_that_it_cannot_drive_is_measured_by_its_own(
    repository: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    _build(repository, seconds=1.0, key="new_s", more="assert SECONDS < 2")
    compared = against.compare("x", "HEAD", pairs=1)
    assert compared.figures["start_s"].ratio == 0.25
    assert (compared.only_now, compared.only_before) == (("new_s",), ("old_s",))
    compared.show("HEAD")
    assert "HEAD lacks new_s" in capsys.readouterr().out


@pytest.mark.parametrize("more", ["", "assert SECONDS < 2"], ids=["by this benchmark", "by its own"])
def test_both_builds_stay_up_and_take_turns(repository: Path, more: str) -> None:
    _build(repository, seconds=1.0, key="new_s", more=more)
    (repository / "tests/bench/x_turns.py").write_text(TURNS, "ascii")
    compared = against.compare("x", "HEAD", pairs=2)
    assert {name: each.ratios for name, each in compared.figures.items()} == {
        "start_s": (0.25,) * 4,
        "memory_mb": (1.0,) * 2,
    }


def test_the_ratio_is_the_median_of_the_pairs() -> None:
    pairs = [({"start_s": now}, {"start_s": before}) for now, before in ((1, 2), (3, 4), (9, 10))]
    figures = against.Comparison.of(pairs).flat()
    assert [figures[f"start_s_ratio{end}"] for end in ("", "_min", "_max")] == [0.75, 0.5, 0.9]


def test_a_commit_that_nobody_knows_is_named(repository: Path) -> None:
    with pytest.raises(against.NotMeasured, match="no-such-commit"):
        against.compare("x", "no-such-commit", pairs=1)

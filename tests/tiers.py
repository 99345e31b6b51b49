"""Assigns every test to exactly one tier: lint, quick, integration, llm or full.

A marker in `TIER_BY_MARKER` decides first. Any other test is in the quick tier if `quick.txt` lists it, and
otherwise in the integration tier.
"""

from pathlib import Path

import pytest

TESTS = Path(__file__).parent
TIER_BY_MARKER = {"installer": "full", "windows": "full", "llm": "llm", "slow": "full", "lint": "lint"}
"""If a test has several of these markers, the first one decides."""


def _read_quick_list() -> dict[tuple[Path, str], int]:
    entries = {}
    for number, line in enumerate((TESTS / "quick.txt").read_text("utf-8").splitlines(), start=1):
        if line and not line.startswith("#"):
            file, _, function = line.partition("::")
            entries[TESTS / file, function] = number
    return entries


QUICK_LIST = _read_quick_list()
"""The line number of each (file, function) in `quick.txt`. The function is "" for a whole file."""
_QUICK_PATHS = {path for file, _ in QUICK_LIST for path in (file, *file.parents)}


def line_in_quick_list(item: pytest.Item) -> int:
    """Return the number of the line of `quick.txt` that selects a test, or 0 if none does."""
    function = item.name.partition("[")[0]
    return QUICK_LIST.get((item.path, function)) or QUICK_LIST.get((item.path, ""), 0)


def tier_of(item: pytest.Item) -> str:
    markers = {marker.name for marker in item.iter_markers()}
    for marker, tier in TIER_BY_MARKER.items():
        if marker in markers:
            return tier
    return "quick" if line_in_quick_list(item) else "integration"


def may_have_tests(path: Path, tier: str | None) -> bool:
    """Return whether a run of the tier needs to collect a file or folder. Collecting all of them is slow."""
    if tier == "quick":
        return path in _QUICK_PATHS
    if tier == "integration":
        return (path, "") not in QUICK_LIST
    if tier == "lint" and path.match("test_*.py"):
        return "mark.lint" in path.read_text("utf-8")
    return True

"""The tiers share the tests between them, and plain `pytest` runs the quick one."""

import subprocess
import sys
from itertools import chain

import pytest

from tests.tiers import QUICK_LIST, TESTS


def collect(*options: str) -> list[str]:
    command = [sys.executable, "-m", "pytest", "--collect-only", "-q", "-p", "no:cacheprovider", *options]
    output = subprocess.check_output(command, cwd=TESTS.parent, text=True)
    return [line for line in output.splitlines() if "::" in line]


def test_each_test_outside_the_full_tier_runs_in_exactly_one_tier() -> None:
    paths = ("tests/text", "tests/sim", "tests/tutor/retrieval", "tests/node/machine")
    tests = {tier: collect("--tier", tier, *paths) for tier in ("lint", "quick", "integration", "llm")}
    assert [tier for tier, names in tests.items() if not names] == []
    assert any(name.startswith("tests/sim") for name in tests["quick"])
    assert sorted(chain(*tests.values())) == sorted(collect("-m", "llm or not slow", *paths))


def test_plain_pytest_runs_the_quick_tier_and_builds_no_installer() -> None:
    tests = collect()
    assert {TESTS.parent / name.partition("::")[0] for name in tests} == {file for file, _ in QUICK_LIST}
    assert not [name for name in tests if name.startswith("tests/packaging/")]
    assert [name for name in tests if "/test_demo.py" in name] == tests[:1], "the longest test starts first"
    assert collect("tests") == tests


def test_a_path_selects_tests_outside_the_quick_tier() -> None:
    assert collect("tests/test_tiers.py")


@pytest.mark.lint
def test_the_quick_list_names_files_and_tests_that_exist() -> None:
    for file, function in QUICK_LIST:
        assert file.is_file()
        assert not function or f"def {function}(" in file.read_text("utf-8")

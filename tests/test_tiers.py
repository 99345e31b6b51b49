"""The tiers share the tests between them, and the quick one covers every feature."""

import subprocess
import sys
from itertools import chain

import pytest

from tests.tiers import INTEGRATION_PATHS, TESTS, may_have_tests


def collect(*options: str) -> list[str]:
    command = [sys.executable, "-m", "pytest", "--collect-only", "-q", "-p", "no:cacheprovider", *options]
    output = subprocess.check_output(command, cwd=TESTS.parent, text=True)
    return [line for line in output.splitlines() if "::" in line]


@pytest.mark.integration
def test_each_test_outside_the_full_tier_runs_in_exactly_one_tier() -> None:
    paths = ("tests/text", "tests/sim", "tests/tutor/retrieval", "tests/node/machine")
    tests = {tier: collect("--tier", tier, *paths) for tier in ("lint", "quick", "integration", "llm")}
    assert [tier for tier, names in tests.items() if not names] == []
    assert any(name.startswith("tests/sim") for name in tests["quick"])
    assert sorted(chain(*tests.values())) == sorted(collect("-m", "llm or not slow", *paths))


def test_every_feature_has_a_process_or_ui_test_in_the_quick_tier() -> None:
    features = {path.parent.name for path in TESTS.parent.glob("lms_desktop/school/*/__init__.py")}
    files = (*TESTS.glob("views/*/test_*.py"), *TESTS.glob("e2e/*/test_*.py"))
    assert "quizzes" in features
    assert features - {path.parent.name for path in files if may_have_tests(path, "quick")} == set()


def test_integration_paths_exist() -> None:
    assert [prefix for prefix in INTEGRATION_PATHS if not any(TESTS.glob(f"{prefix}*"))] == []

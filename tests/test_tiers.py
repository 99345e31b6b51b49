"""The quick and integration tiers share the tests between them, and the quick one covers every feature."""

import subprocess
import sys

import pytest

from tests.tiers import INTEGRATION_PATHS, TESTS, may_have_quick_tests


def collect(*options: str) -> list[str]:
    command = [sys.executable, "-m", "pytest", "--collect-only", "-q", "-p", "no:cacheprovider", *options]
    output = subprocess.check_output(command, cwd=TESTS.parent, text=True)
    return [line for line in output.splitlines() if "::" in line]


@pytest.mark.integration
def test_each_test_outside_the_full_tier_runs_in_exactly_one_tier() -> None:
    folders = ("tests/text", "tests/e2e/grading", "tests/sandbox")
    quick, integration = (collect("--tier", tier, *folders) for tier in ("quick", "integration"))
    assert any(name.startswith("tests/sandbox") for name in quick)
    assert integration
    assert sorted(quick + integration) == sorted(collect("-m", "not slow", *folders))


def test_every_feature_has_a_process_or_ui_test_in_the_quick_tier() -> None:
    features = {path.parent.name for path in TESTS.parent.glob("lms_desktop/school/*/__init__.py")}
    files = (*TESTS.glob("views/*/test_*.py"), *TESTS.glob("e2e/*/test_*.py"))
    assert "quizzes" in features
    assert features - {path.parent.name for path in files if may_have_quick_tests(path)} == set()


def test_integration_paths_exist() -> None:
    assert [prefix for prefix in INTEGRATION_PATHS if not any(TESTS.glob(f"{prefix}*"))] == []

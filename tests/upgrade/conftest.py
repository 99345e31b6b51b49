"""Fixtures of the tests that update a school."""

from pathlib import Path

import pytest

from tests.upgrade.freeze import freeze_in_subprocess
from tests.upgrade.next_release import Release


@pytest.fixture(scope="session")
def release(tmp_path_factory: pytest.TempPathFactory) -> Release:
    """The next release, with every kind of change."""
    return Release.build(tmp_path_factory.mktemp("release"))


@pytest.fixture(scope="session")
def frozen_build(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """This build, frozen as it would be at a release. That runs all the tests of `school`."""
    return freeze_in_subprocess(tmp_path_factory.mktemp("frozen") / "unreleased")

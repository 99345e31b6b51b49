"""Fixtures of the tests that update a school."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.upgrade.any_release import links_follow_releases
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


@pytest.fixture(autouse=True)
def _links_follow_releases() -> Iterator[None]:
    with links_follow_releases():
        yield

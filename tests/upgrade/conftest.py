"""Fixtures of the tests that update a school."""

import pytest

from tests.upgrade.next_release import Release


@pytest.fixture(scope="session")
def release(tmp_path_factory: pytest.TempPathFactory) -> Release:
    """The next release, with every kind of change."""
    return Release.build(tmp_path_factory.mktemp("release"))

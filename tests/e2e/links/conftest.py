"""Schools on shaped links. The tests assert contents and bytes, never speed."""

import pytest

from tests.support.machines.network import REQUIREMENTS, can_use_namespaces


@pytest.fixture(scope="package", autouse=True)
def _require_namespaces() -> None:
    if not can_use_namespaces():
        pytest.skip(REQUIREMENTS)

"""Fixtures of the node tests. Each test gets a cluster of its own."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.node.ledger_kit import Replica
from tests.node.processes import Lab, lab


@pytest.fixture(autouse=True)
def _close_replicas() -> Iterator[None]:
    yield
    Replica.close_all()


@pytest.fixture
def three(tmp_path: Path) -> Iterator[Lab]:
    """Three node processes that have all applied the configuration that makes them voters."""
    with lab(tmp_path / "three", "ABC") as cluster:
        cluster.add_person(cluster.leader(), "barrier")
        cluster.agree()
        yield cluster

"""Fixtures of the node tests. Each test gets a cluster of its own."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.node.log_builder import LedgerReplica
from tests.node.processes import ProcessCluster, process_cluster


@pytest.fixture(autouse=True)
def _close_replicas() -> Iterator[None]:
    yield
    LedgerReplica.close_all()


@pytest.fixture
def three_nodes(tmp_path: Path) -> Iterator[ProcessCluster]:
    """Three node processes that have all applied the configuration that makes them voters."""
    with process_cluster(tmp_path / "three", "ABC") as cluster:
        cluster.add_person(cluster.leader(), "barrier")
        cluster.wait_for_convergence()
        yield cluster

"""A book is embedded by one storage node, and by other machines only if that one cannot help."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from lms_desktop.node.errors import PeerError
from lms_desktop.protocol.tutor import VectorsFetched
from tests.node.tutoring.cluster import TutorCluster, TutorNode, tutor_cluster
from tests.support.async_tests import async_test
from tests.support.polling import eventually

SOURCE = 2
WORKSTATION = 6
BOOK = [
    [f"The {animal} lives in the {place}."]
    for animal in ("fox", "owl", "frog", "goat", "crab", "bee")
    for place in ("forest", "marsh", "desert", "valley", "garden", "hills")
]


async def wait_indexed(cluster: TutorCluster, node: TutorNode) -> None:
    await eventually(
        lambda: node.tutoring._index_sync._library.is_indexed(cluster.school.course), timeout_s=180
    )


async def count_fetched(cluster: TutorCluster, monkeypatch: pytest.MonkeyPatch) -> int:
    """Index the course on the workstation, and return the number of passages whose vectors it fetched."""
    node = cluster.node(WORKSTATION)
    await eventually(lambda: node.endpoint.transport.is_online(SOURCE))
    send = Mock(wraps=node.tutoring._supervisor.send)
    monkeypatch.setattr(node.tutoring._supervisor, "send", send)
    node.tutoring.activate([cluster.school.course])
    node.tutoring.wake()
    await wait_indexed(cluster, node)
    replies = [call.args[0] for call in send.call_args_list if isinstance(call.args[0], VectorsFetched)]
    return sum(len(reply.batch.matrices) for reply in replies if reply.batch)


@async_test
async def test_workstation_wakes_the_source_and_fetches_every_vector(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with tutor_cluster(tmp_path, SOURCE, WORKSTATION, pages=BOOK) as cluster:
        assert await count_fetched(cluster, monkeypatch) >= len(BOOK)


@pytest.mark.slow
@async_test
async def test_workstation_embeds_for_itself_if_the_source_fails(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with tutor_cluster(tmp_path, SOURCE, WORKSTATION, pages=BOOK) as cluster:
        fail = Mock(side_effect=PeerError("busy", "Busy"))
        monkeypatch.setattr(cluster.node(SOURCE).tutoring, "activate", fail)
        assert await count_fetched(cluster, monkeypatch) == 0


@pytest.mark.slow
@async_test
async def test_only_the_first_storage_node_indexes_unasked(tmp_path: Path) -> None:
    async with tutor_cluster(tmp_path, SOURCE, WORKSTATION) as cluster:
        await eventually(lambda: cluster.node(WORKSTATION).endpoint.transport.is_online(SOURCE))
        for number in (SOURCE, WORKSTATION):
            cluster.node(number).tutoring._index_sync._check_after = 0.0  # ends the quiet period
        await wait_indexed(cluster, cluster.node(SOURCE))
        assert not cluster.node(WORKSTATION).tutoring.served_courses()

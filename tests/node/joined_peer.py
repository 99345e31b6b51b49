"""A peer that joins a `ProcessCluster` with real keys and connections but runs no node."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from lms_desktop.config import Provisioning
from lms_desktop.node.machine.identity import MachineIdentity
from lms_desktop.node.membership.join import JoinCredentials, join_cluster
from lms_desktop.node.transport.authenticator import AllowList
from lms_desktop.school.machines.machines import GuestTokenAdd
from lms_desktop.trust.primitives import CurveKeys, SigningKey, random_bytes
from tests.node.endpoints import Endpoint, now_ms
from tests.node.processes import ProcessCluster


def guest_credentials(cluster: ProcessCluster) -> JoinCredentials:
    """Register a room token. All test peers share a hardware ID, so each retires the previous one."""
    first = cluster.machines[0]
    credentials = JoinCredentials.from_provisioning(
        Provisioning.from_json(cluster.provisioning(first, registered=False))
    )
    token = GuestTokenAdd("room", credentials.signing.public, credentials.curve.public, now_ms() + 86_400_000)
    assert cluster.write(first, token) == 0
    return credentials


@asynccontextmanager
async def joined_peer(credentials: JoinCredentials, name: str) -> AsyncIterator[Endpoint]:
    """Join with new keys and connect to every machine."""
    endpoint = Endpoint(
        0,
        identity=MachineIdentity(
            SigningKey.generate(), CurveKeys.generate(), random_bytes(16), 1, random_bytes(16), (bytes(32),)
        ),
    )
    try:
        cluster = await join_cluster(
            endpoint.context, credentials, endpoint.identity, name, endpoint.transport.address
        )
        endpoint.number = cluster.machine
        endpoint.set_header(cluster_id=cluster.cluster_id, epoch=cluster.epoch)
        endpoint.authenticator.set_allow_list(
            AllowList({peer.curve_public: number for number, peer in cluster.peers.items()})
        )
        endpoint.transport.set_peers(cluster.peers)
        endpoint.transport.keep_connected(list(cluster.peers))
        yield endpoint
    finally:
        await endpoint.close()

"""A machine that joins a `Lab` with real keys and connections, but runs no node."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from lms_desktop.config import Provisioning
from lms_desktop.node.links.admission import AllowList
from lms_desktop.node.machine.identity import Identity
from lms_desktop.node.membership.joining import Pass, join_school
from lms_desktop.school.machines import RoomTokenAdd
from lms_desktop.trust.primitives import CurveKeys, SigningKey, random_bytes
from tests.node.processes import Lab
from tests.node.stations import Station, now_ms


def guest_pass(school: Lab) -> Pass:
    """Register a room's token. All newcomers have the same hardware, so each retires the one before."""
    first = school.machines[0]
    entry = Pass.by_token(Provisioning.from_json(school.provisioning(first, known=False)))
    token = RoomTokenAdd("room", entry.signing.public, entry.curve.public, now_ms() + 86_400_000)
    assert school.write(first, token) == 0
    return entry


@asynccontextmanager
async def newcomer(entry: Pass, name: str) -> AsyncIterator[Station]:
    """Join with new keys, and dial every machine."""
    station = Station(
        0,
        identity=Identity(
            SigningKey.generate(), CurveKeys.generate(), random_bytes(16), 1, random_bytes(16), (bytes(32),)
        ),
    )
    try:
        school = await join_school(station.context, entry, station.identity, name, station.links.place)
        station.number = school.machine
        station.introduce(cluster_id=school.cluster_id, epoch=school.epoch)
        station.admission.allow(
            AllowList({peer.curve_public: number for number, peer in school.peers.items()})
        )
        station.links.set_peers(school.peers)
        station.links.keep_dialled(list(school.peers))
        yield station
    finally:
        await station.close()

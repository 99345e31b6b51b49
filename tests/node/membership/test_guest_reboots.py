"""Retiring a machine disconnects that machine and no other."""

import os
from pathlib import Path

from lms_desktop.protocol.peers import ForwardedCommands, GetFreeSpace
from lms_desktop.school.machines.machines import MachineUpdate
from tests.node.endpoints import Endpoint
from tests.node.joined_peer import guest_credentials, joined_peer
from tests.node.processes import process_cluster
from tests.support.async_tests import async_test
from tests.support.polling import eventually
from tests.support.timeouts import WAIT_S

FOUNDER = 2
CAN_CLOSE_ONE_CONNECTION = os.name != "nt"


async def disconnections(endpoint: Endpoint) -> list[int]:
    """Connect to the founder; the returned list grows when that connection breaks."""
    broken: list[int] = []
    await eventually(lambda: endpoint.transport.send(FOUNDER, ForwardedCommands(())))
    await endpoint.transport.request(FOUNDER, GetFreeSpace(), WAIT_S)
    endpoint.transport.keep_connected([FOUNDER])
    endpoint.transport.on_disconnect(lambda machine: broken.append(machine) if machine == FOUNDER else None)
    return broken


@async_test
async def test_a_guest_reboot_and_a_removal_disconnect_only_the_retired_key(tmp_path: Path) -> None:
    with process_cluster(tmp_path, "A") as school:
        guest_token, other_token = guest_credentials(school), guest_credentials(school)
        async with (
            joined_peer(other_token, "bystander") as bystander,
            joined_peer(guest_token, "guest") as guest,
        ):
            bystander_cut, guest_cut = await disconnections(bystander), await disconnections(guest)
            async with joined_peer(guest_token, "guest") as rebooted:
                if CAN_CLOSE_ONE_CONNECTION:
                    await eventually(lambda: guest_cut)
                rebooted_cut = await disconnections(rebooted)
                assert not bystander_cut
                assert (
                    school.write(school.machines[0], MachineUpdate(bystander.number, None, None, None, True))
                    == 0
                )
                await eventually(lambda: bystander_cut)
                if CAN_CLOSE_ONE_CONNECTION:
                    await rebooted.transport.request(FOUNDER, GetFreeSpace(), WAIT_S)
                    assert not rebooted_cut

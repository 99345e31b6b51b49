"""Retiring a machine disconnects that machine and no other."""

import asyncio
import os
from pathlib import Path

from lms_desktop.protocol.peers import Forwarded, GetRoom
from lms_desktop.school.machines import MachineSet
from tests.node.newcomer import guest_pass, newcomer
from tests.node.processes import WAIT_S, lab
from tests.node.stations import Station, until

FOUNDER = 2
CAN_CLOSE_ONE_CONNECTION = os.name != "nt"


async def disconnections(station: Station) -> list[int]:
    """Connect to the founder; the returned list grows when that connection breaks."""
    broken: list[int] = []
    await until(lambda: station.links.send(FOUNDER, Forwarded(())))
    await station.links.request(FOUNDER, GetRoom(), WAIT_S)
    station.links.keep_dialled([FOUNDER])
    station.links.on_broken(lambda machine: broken.append(machine) if machine == FOUNDER else None)
    return broken


def test_a_guest_reboot_and_a_removal_disconnect_only_the_retired_key(tmp_path: Path) -> None:
    with lab(tmp_path, "A") as school:
        room, other_room = guest_pass(school), guest_pass(school)

        async def scenario() -> None:
            async with newcomer(other_room, "bystander") as bystander, newcomer(room, "guest") as guest:
                bystander_cut, guest_cut = await disconnections(bystander), await disconnections(guest)
                async with newcomer(room, "guest") as rebooted:
                    if CAN_CLOSE_ONE_CONNECTION:
                        await until(lambda: guest_cut)
                    rebooted_cut = await disconnections(rebooted)
                    assert not bystander_cut
                    assert (
                        school.write(school.machines[0], MachineSet(bystander.number, None, None, None, True))
                        == 0
                    )
                    await until(lambda: bystander_cut)
                    if CAN_CLOSE_ONE_CONNECTION:
                        await rebooted.links.request(FOUNDER, GetRoom(), WAIT_S)
                        assert not rebooted_cut

        asyncio.run(scenario())

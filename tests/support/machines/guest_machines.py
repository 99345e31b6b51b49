"""Boots and wipes guest machines, which lose their data whenever they restart."""

import shutil

from lms_desktop.client.machines.setup import SetupStage, get_setup_status
from lms_desktop.config import PROVISIONING_FILE
from lms_desktop.demo.nodes import DemoNode
from tests.support.polling import eventually


async def boot(computer: DemoNode) -> None:
    """Start the node and wait until it has joined the cluster automatically."""
    computer.start()
    await computer.wait_until_ready()

    async def joined() -> bool:
        return (await get_setup_status(computer.link)).stage is SetupStage.READY

    await eventually(joined)


def wipe(computer: DemoNode) -> None:
    """Simulate a reset at boot, which leaves only the provisioning file."""
    file = (computer.data / PROVISIONING_FILE).read_bytes()
    shutil.rmtree(computer.data)
    computer.data.mkdir()
    (computer.data / PROVISIONING_FILE).write_bytes(file)

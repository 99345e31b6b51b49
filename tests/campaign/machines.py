"""One machine of the campaign: a node process that can be stopped, filled up, wiped and set back."""

import os
import shutil
import signal
import sys
from dataclasses import dataclass, field
from pathlib import Path

from lms_desktop.client.link import Link
from lms_desktop.demo.seats import Seat
from lms_desktop.node.storage import storage
from tests.campaign.disks import Disk
from tests.campaign.network import Network


class InsideLink(Link):
    """The local link of a machine that may be in another network namespace."""

    def __init__(self, data: Path, network: Network, place: int) -> None:
        super().__init__(data)
        self._network = network
        self._place = place

    def _run(self) -> None:
        self._network.enter(self._place)
        super()._run()


@dataclass(slots=True)
class Machine(Seat):
    """`disks` counts the disks that this machine has had: what lay only on an earlier one is gone.
    `unsettled` is whether the present one is full or joins anew, `upsets` how often it was."""

    place: int = field(kw_only=True)
    network: Network = field(kw_only=True)
    disks: int = 0
    upsets: int = 0
    unsettled: bool = False
    stopped: bool = False
    disk: Disk | None = None
    image: Path | None = None

    def __post_init__(self) -> None:
        self.link = InsideLink(self.data, self.network, self.place)
        self.link.start()
        self.set_clock(0)

    def set_clock(self, ahead_ms: int) -> None:
        """From its next start on the machine's clock is that far ahead."""
        node = ("-m", "tests.node.launch", str(ahead_ms)) if ahead_ms else ("-m", "lms_desktop", "node")
        self.command = (*self.network.command(self.place), sys.executable, *node)

    def mount(self) -> None:
        """Give the data folder a disk of its own, which can be full and lose its power."""
        self.disk = Disk(self.data)

    @property
    def life(self) -> tuple[int, int] | None:
        """What changes when the node may have to apply again what it had applied: it was off, its disk was
        full, or it joined anew. None while that lasts."""
        return None if self.pid is None or self.unsettled else (self.pid, self.upsets)

    def unsettle(self) -> None:
        """What it has applied says nothing, until `unsettled` is taken back."""
        self.unsettled = True
        self.upsets += 1

    def fill_up(self) -> None:
        """Take away all room that is left."""
        assert self.disk is not None
        self.unsettle()
        self.disk.fill_up()

    def make_room(self) -> None:
        """Give the room back."""
        assert self.disk is not None
        self.disk.make_room()
        self.unsettled = False

    def cut_power(self) -> None:
        """End the node, and lose what its disk has not flushed."""
        assert self.disk is not None
        self.signal(signal.SIGSTOP)
        self.disk.cut_power()
        self.kill()
        self.disk.restore_power()

    def signal(self, which: signal.Signals) -> None:
        """SIGSTOP or SIGCONT, if it runs."""
        if self.pid is not None:
            os.kill(self.pid, which)
        self.stopped = which is signal.SIGSTOP

    def wipe(self) -> None:
        """Empty the disk of a machine that is off."""
        for path in self.data.iterdir():
            if path.is_dir():
                shutil.rmtree(path)
            else:
                path.unlink()
        self.disks += 1
        self.image = None
        self._flush()

    def keep_image(self) -> None:
        """Copy the disk of a machine that is off, unless a copy is there already."""
        if self.image is None:
            self.image = self.folder / f"image-{self.disks}"
            shutil.copytree(self.data, self.image)

    def set_back(self) -> None:
        """Put the copy in place of the disk's content."""
        image = self.image
        assert image is not None
        self.wipe()
        shutil.copytree(image, self.data, dirs_exist_ok=True)
        self.image = image
        self._flush()

    def damage(self, noise: bytes) -> None:
        """Overwrite the ledger's first pages, with the machine off; what lies in its WAL is lost too."""
        path = self.data / storage.FILE
        content = path.read_bytes()
        path.write_bytes(noise + content[len(noise) :])
        for suffix in ("-wal", "-shm"):
            path.with_name(path.name + suffix).unlink(missing_ok=True)
        self._flush()

    def _flush(self) -> None:
        if self.disk is not None:
            self.disk.flush()

    def close(self) -> None:
        if self.stopped:
            self.signal(signal.SIGCONT)
        self.kill()
        self.link.close()
        if self.disk is not None:
            self.disk.close()

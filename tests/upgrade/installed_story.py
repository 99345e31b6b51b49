"""Plays the golden story on an installed service, and prints the `GoldenSchool` as JSON.

`installed.py` runs it in the previous release's source, so it may use only what that release has. The
arguments are the folder of a `DemoSchool` and the name of its one node.
"""

import asyncio
import sys
from contextlib import closing
from pathlib import Path
from unittest.mock import patch

import msgspec

from lms_desktop import __version__
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import DemoSchool
from tests.e2e.lab import create_classroom
from tests.upgrade.golden.release import GoldenSchool, observe
from tests.upgrade.golden.story import Story


class _Service(DemoNode):
    """A client of a node that something else runs."""

    @property
    def is_alive(self) -> bool:
        return True


class _ServiceStory(Story):
    """The golden story without the steps that stop the node, and without those that need their epochs."""

    async def _recover_with_kit(self) -> None: ...
    async def _recover_from_disaster(self) -> None: ...
    async def _manage_school(self) -> None: ...
    async def _manage_computers(self) -> None: ...


async def play(folder: Path, name: str) -> GoldenSchool:
    with (
        closing(DemoSchool(folder, (name,))) as school,
        closing(_Service(name, folder / name, 0, 0, ())) as service,
        patch.object(school, "nodes", (service,)),
    ):
        assert (await service.link.hello()).version == __version__
        story = _ServiceStory(await create_classroom(school, students=3), folder / "documents")
        await story.first_term()
        await story.second_term()
        passphrases = {person.username: person.passphrase for person in school.people}
        golden = GoldenSchool(0, passphrases, "", story.phone.secret, story.ids)
        golden.seen = await observe(service, golden)
    return golden


if __name__ == "__main__":
    sys.stdout.buffer.write(msgspec.json.encode(asyncio.run(play(Path(sys.argv[1]), sys.argv[2]))))

"""Steps that the updates through the Debian package and through the MSI share.

The school has one node, whose data folder is a link to that of the installed service.
"""

from contextlib import closing
from pathlib import Path
from unittest.mock import patch

from lms_desktop import __version__
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import DemoSchool
from tests.e2e.lab import create_classroom, submit_file
from tests.upgrade.any_release import links_follow_releases
from tests.upgrade.golden.release import GoldenSchool, observe
from tests.upgrade.golden.story import Story
from tests.upgrade.lab import wait_until_in_step
from tests.upgrade.previous_release import PREVIOUS_VERSION


class _Service(DemoNode):
    """A client of a node that something else runs."""

    def __post_init__(self) -> None:
        with links_follow_releases():
            super().__post_init__()

    @property
    def is_alive(self) -> bool:
        return True


class _ServiceStory(Story):
    """The golden story without the steps that stop the node, and without those that need their epochs."""

    async def _recover_with_kit(self) -> None: ...
    async def _recover_from_disaster(self) -> None: ...
    async def _manage_school(self) -> None: ...
    async def _manage_computers(self) -> None: ...


async def fill_school(school: DemoSchool) -> GoldenSchool:
    """Play the golden story on the previous release's running node. Signed files go to `documents`."""
    (node,) = school.nodes
    assert (await node.link.hello()).version == PREVIOUS_VERSION
    with (
        closing(_Service(node.name, node.folder, 0, 0, ())) as service,
        patch.object(school, "nodes", (service,)),
    ):
        story = _ServiceStory(await create_classroom(school, students=3), school.folder / "documents")
        await story.first_term()
        await story.second_term()
        passphrases = {person.username: person.passphrase for person in school.people}
        golden = GoldenSchool(0, passphrases, "", story.phone.secret, story.ids)
        golden.seen = await observe(service, golden)
    return golden


async def assert_school_is_updated(school: DemoSchool, golden: GoldenSchool) -> None:
    """Check that everyone sees the same as before, and that an old course accepts new work."""
    (node,) = school.nodes
    await wait_until_in_step([node])
    assert (await node.link.hello()).version == __version__
    assert await observe(node, golden) == golden.seen
    student = await golden.sign_in(node, "mia")
    await submit_file(student, golden.ids["unsent"], school.folder / "documents" / "receipt.pdf")
    await wait_until_in_step([node])


def assert_has_only(installed: Path, bundle: Path) -> None:
    """Check that the program's folder has the files of this build, and no others."""
    assert _sizes(installed) == _sizes(bundle)


def _sizes(folder: Path) -> dict[Path, int]:
    return {path.relative_to(folder): path.lstat().st_size for path in folder.rglob("*") if not path.is_dir()}

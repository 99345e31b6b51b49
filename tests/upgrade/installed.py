"""Steps that the updates through the Debian package and through the MSI share.

The school has one node, whose data folder is a link to that of the installed service.
"""

import shutil
import subprocess
from pathlib import Path

import msgspec

from lms_desktop import __version__
from lms_desktop.demo.school import DemoSchool
from tests.e2e.lab import submit_file
from tests.upgrade import installed_story
from tests.upgrade.golden.release import GoldenSchool, observe
from tests.upgrade.lab import wait_until_in_step
from tests.upgrade.previous_release import unpack_release


def fill_school(school: DemoSchool) -> GoldenSchool:
    """Let the previous release's app play its golden story on its running node, with the real Argon2id.

    Signed files go to `documents`.
    """
    (node,) = school.nodes
    release = unpack_release(school.folder / "previous-release")
    shutil.copy(installed_story.__file__, release.folder / "tests" / "upgrade")
    command = release.module_command(installed_story.__name__, str(school.folder), node.name)
    return msgspec.json.decode(subprocess.check_output(command), type=GoldenSchool)


async def assert_school_is_updated(school: DemoSchool, golden: GoldenSchool) -> None:
    """Check that everyone sees the same as before, and that an old course accepts new work."""
    (node,) = school.nodes
    await wait_until_in_step([node])
    assert (await node.link.hello()).version == __version__
    seen = await observe(node, golden)
    assert {key: seen.get(key) for key in golden.seen} == golden.seen
    student = await golden.sign_in(node, "mia")
    await submit_file(student, golden.ids["unsent"], school.folder / "documents" / "receipt.pdf")
    await wait_until_in_step([node])


def assert_has_only(installed: Path, bundle: Path) -> None:
    """Check that the program's folder has the files of this build, and no others."""
    assert _sizes(installed) == _sizes(bundle)


def _sizes(folder: Path) -> dict[Path, int]:
    return {path.relative_to(folder): path.lstat().st_size for path in folder.rglob("*") if not path.is_dir()}

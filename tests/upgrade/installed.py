"""Steps that the updates through the Debian package and through the MSI share.

The school has one node, whose data folder is a link to that of the installed service.
"""

import asyncio
from pathlib import Path

from lms_desktop import __version__
from lms_desktop.demo.school import DemoSchool
from tests.upgrade.golden.release import GoldenSchool
from tests.upgrade.lab import wait_until_in_step
from tests.upgrade.new_features import Sequel
from tests.upgrade.old_app import App
from tests.upgrade.previous_release import PREVIOUS_VERSION, check_out, open_old_app
from tests.upgrade.updated_school import assert_sees, enter, wait_for_current_rules


async def fill_school(school: DemoSchool) -> GoldenSchool:
    """Play the previous release's golden story with its client. Signed files go to `documents`."""
    (node,) = school.nodes
    release = await asyncio.to_thread(check_out, school.folder / "previous")
    assert (await node.link.hello()).version == PREVIOUS_VERSION
    with open_old_app(release) as app:
        school.people, golden = await app.call(App.fill_installed_school, node.folder)
    return golden


async def assert_school_is_updated(school: DemoSchool, golden: GoldenSchool) -> None:
    """Check that everyone sees the same as before, and that a new feature works on an old course."""
    (node,) = school.nodes
    await wait_until_in_step([node])
    assert (await node.link.hello()).version == __version__
    await assert_sees(node, golden, golden.seen)
    room = await enter(school, golden)
    await wait_for_current_rules(room)
    sequel = await Sequel.open(room, golden)
    await sequel.grade_before_first_sign_in()
    await wait_until_in_step([node])


def assert_has_only(installed: Path, bundle: Path, addon: Path) -> None:
    """Check that the program's folder has the files of this build and its tutor add-on, and no others."""
    assert _sizes(installed, installed) == _sizes(bundle, bundle) | _sizes(addon, addon.parent)


def _sizes(folder: Path, base: Path) -> dict[Path, int]:
    return {path.relative_to(base): path.lstat().st_size for path in folder.rglob("*") if not path.is_dir()}

"""Signs in to a school that the previous release filled, and checks what this build shows of it."""

from typing import Any

from lms_desktop.client.machines.updates import load_update_progress
from lms_desktop.demo.nodes import DemoNode
from lms_desktop.demo.school import DemoSchool
from lms_desktop.wire import RULES_VERSION
from tests.e2e.lab import Classroom, sign_in
from tests.support.polling import eventually
from tests.upgrade.golden.release import GoldenSchool, observe


async def enter(school: DemoSchool, golden: GoldenSchool) -> Classroom:
    """Sign everyone in to the new app on the first computer."""
    admin, staff, *students = [await sign_in(school, name) for name in ("ines", "omar", "mia", "yusuf")]
    return Classroom(school, admin, staff, students, golden.ids["course"], golden.ids["essay"])


async def wait_for_current_rules(room: Classroom) -> None:
    async def is_upgraded() -> bool:
        return (await load_update_progress(room.admin)).rules_version == RULES_VERSION

    await eventually(is_upgraded, "this build's rules version")
    for session in (room.admin, room.instructor, *room.students):
        await session.refresh_settings()  # as an open window does


async def assert_sees(node: DemoNode, golden: GoldenSchool, expected: dict[str, Any]) -> None:
    """Check that the new app shows all that the old one did."""
    seen = await observe(node, golden)
    assert {key: seen[key] for key in expected} == expected

"""A school's records stay right for five years, while its computers fail (docs/development/testing.md)."""

from collections import Counter
from pathlib import Path
from unittest.mock import patch

import pytest

from tests.campaign.disks import can_mount_disks
from tests.e2e.gradebook.model.checks import expect
from tests.e2e.gradebook.model.years import actions, checks
from tests.e2e.gradebook.model.years.lab_story import ClassworkWriter, write_lab_story
from tests.e2e.gradebook.model.years.oracle import Oracle
from tests.e2e.gradebook.model.years.simulation import open_lab, open_school, play
from tests.support.async_tests import async_test
from tests.support.machines.network import REQUIREMENTS, can_use_namespaces
from tests.support.machines.slow_disk import can_slow_disks

SEEDS = 3


def count_actions(story: list[actions.Action]) -> Counter[str]:
    """Count the actions by type, the faults by kind, and the pieces of work by kind."""
    counts: Counter[str] = Counter()
    for action in story:
        counts[type(action).__name__] += 1
        if isinstance(action, actions.Inject | actions.During):
            counts[action.fault.kind.value] += 1
        if isinstance(action, actions.During | actions.WhileOff):
            counts += count_actions([action.action])
        if isinstance(action, actions.Submit):
            counts[action.assignment.kind] += len(action.work)
    return counts


@pytest.mark.slow
@async_test
async def test_classwork_matches_the_oracle_on_one_node(tmp_path: Path, seed: int) -> None:
    async with open_school(tmp_path) as driver:
        await play(driver, Oracle(), ClassworkWriter(seed).write(years=2))


@pytest.mark.slow
@pytest.mark.timeout(2400)
@pytest.mark.parametrize("offset", range(SEEDS))
@async_test
async def test_five_years_with_faults_match_the_oracle(tmp_path: Path, seed: int, offset: int) -> None:
    if not (can_use_namespaces() and can_slow_disks() and can_mount_disks(tmp_path / "disk-test")):
        pytest.skip(f"{REQUIREMENTS}, cc and loop devices")
    story = write_lab_story(seed + offset)
    with patch.object(checks, "expect", wraps=expect) as comparison:
        async with open_lab(tmp_path, seed + offset) as driver:
            await play(driver, Oracle(), story)
            entries = (await driver.admin.status()).applied
    print(f"{len(story)} steps: {dict(count_actions(story))}")
    print(f"{driver.repeats} repeated actions, {entries} log entries, {comparison.call_count} comparisons")

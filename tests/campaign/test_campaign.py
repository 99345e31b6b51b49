"""A short campaign: every kind of fault that this machine can do."""

import asyncio
import sys
from pathlib import Path

import pytest

from tests.campaign.network import namespaces_work
from tests.campaign.run import Campaign
from tests.campaign.schedule import DISK_LOST, DISKS, LINKS, Kind, plan, together

FAULTS = 12
PACE = 0.4


@pytest.mark.slow
@pytest.mark.skipif(sys.platform == "win32", reason="needs SIGSTOP")
def test_a_dozen_faults_lose_and_double_nothing(tmp_path: Path, seed: int) -> None:
    campaign = Campaign(tmp_path, seed, FAULTS, 3, namespaces=namespaces_work(), pace=PACE, say=print)
    outcome = asyncio.run(campaign.run())
    print(outcome)
    assert sum(outcome.faults.values()) == FAULTS
    assert outcome.acknowledged > FAULTS
    assert outcome.receipts


def test_a_seed_makes_one_schedule_which_has_every_kind() -> None:
    faults = plan(7, 200, 5, links=True, disks=True)
    assert faults == plan(7, 200, 5, links=True, disks=True)
    assert faults != plan(8, 200, 5, links=True, disks=True)
    assert {fault.kind for fault in faults[: len(Kind)]} == set(Kind)
    assert faults[-1].settle


def test_a_machine_that_cuts_no_links_and_mounts_no_disks_gets_other_faults() -> None:
    kinds = {fault.kind for fault in plan(7, 100, 3, links=False, disks=False)}
    assert kinds == set(Kind) - LINKS - DISKS - {Kind.TWO_LOST}


def test_one_disk_is_lost_at_a_time() -> None:
    for group in together(plan(9, 500, 5, links=True, disks=True)):
        assert len(group) <= 2
        assert len(group) == 1 or not {fault.kind for fault in group} & DISK_LOST

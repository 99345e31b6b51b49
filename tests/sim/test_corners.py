"""The fifteen corner cases of `mutants.CORNERS`: each rule is broken here on purpose, and an invariant must
say so. `python -m tests.sim --mutants` counts in how many seeds it does.
"""

import pytest

from tests.sim.mutants import CORNERS, FLOODS, FORGOTTEN, OUTSIDERS, OVERLOOKED, TRAITORS, Switch, catches

MOST = 60
"""Seeds that may pass without anybody noticing."""


def noticed(name: str, switch: Switch, capsys: pytest.CaptureFixture[str]) -> None:
    for tried, seed in enumerate([switch.seed, *range(MOST)], 1):
        invariant = catches(switch, seed)
        if invariant:
            with capsys.disabled():
                print(f"\n{name}: broken, it is caught in seed {seed}, the {tried}. tried, by: {invariant}")
            return
    pytest.fail(f"{MOST} seeds do not notice: {name}")


def caught(number: int, capsys: pytest.CaptureFixture[str]) -> None:
    for name, switch in CORNERS.items():
        if name.startswith(f"{number:02} "):
            noticed(name, switch, capsys)


def test_corner_01_term_and_vote_are_one_durable_write(capsys: pytest.CaptureFixture[str]) -> None:
    caught(1, capsys)


def test_corner_02_no_acknowledged_write_disappears_in_a_power_cut(
    capsys: pytest.CaptureFixture[str],
) -> None:
    caught(2, capsys)


def test_corner_03_commit_what_this_append_verified(capsys: pytest.CaptureFixture[str]) -> None:
    caught(3, capsys)


def test_corner_04_never_cut_what_agrees(capsys: pytest.CaptureFixture[str]) -> None:
    caught(4, capsys)


def test_corner_05_count_only_for_entries_of_this_term(capsys: pytest.CaptureFixture[str]) -> None:
    caught(5, capsys)


def test_corner_06_replies_of_earlier_terms_and_sessions_are_void(capsys: pytest.CaptureFixture[str]) -> None:
    caught(6, capsys)


def test_corner_07_reads_wait_for_the_term_and_their_own_round(capsys: pytest.CaptureFixture[str]) -> None:
    caught(7, capsys)


def test_corner_08_no_change_before_a_commit_of_the_term(capsys: pytest.CaptureFixture[str]) -> None:
    caught(8, capsys)


def test_corner_09_every_majority_meets_every_other(capsys: pytest.CaptureFixture[str]) -> None:
    caught(9, capsys)


def test_corner_10_cutting_a_configuration_brings_the_previous_back(
    capsys: pytest.CaptureFixture[str],
) -> None:
    caught(10, capsys)


def test_corner_11_a_leader_without_a_vote_does_not_count_itself(capsys: pytest.CaptureFixture[str]) -> None:
    caught(11, capsys)


def test_corner_12_nobody_deposes_a_healthy_leader(capsys: pytest.CaptureFixture[str]) -> None:
    caught(12, capsys)


def test_corner_13_segments_discard_a_conflicting_suffix(capsys: pytest.CaptureFixture[str]) -> None:
    caught(13, capsys)


def test_corner_14_a_late_fsync_vouches_for_nothing_replaced(capsys: pytest.CaptureFixture[str]) -> None:
    caught(14, capsys)


def test_corner_15_a_disk_that_forgot_counts_for_nothing(capsys: pytest.CaptureFixture[str]) -> None:
    caught(15, capsys)


@pytest.mark.parametrize("name", OUTSIDERS)
def test_an_outsider_is_not_heard(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    noticed(name, OUTSIDERS[name], capsys)


@pytest.mark.parametrize("name", TRAITORS)
def test_a_traitor_leaves_nothing_behind(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    noticed(name, TRAITORS[name], capsys)


@pytest.mark.parametrize("name", FORGOTTEN)
def test_what_most_voters_forgot_is_kept(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    noticed(name, FORGOTTEN[name], capsys)


@pytest.mark.parametrize("name", FLOODS)
def test_a_flood_is_ended(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    noticed(name, FLOODS[name], capsys)


@pytest.mark.parametrize("name", OVERLOOKED)
def test_a_product_that_overlooks_damage_is_found_out(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    noticed(f"no look at {name}", OVERLOOKED[name], capsys)

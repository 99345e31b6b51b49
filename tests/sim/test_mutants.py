"""Mutation tests: break each safety rule on purpose and check that an invariant catches it.

`python -m tests.sim --mutants` counts how many seeds detect each mutant.
"""

import pytest

from tests.sim.mutants import (
    CORNERS,
    CORRUPTION,
    FLOODS,
    OUTSIDERS,
    ROLLBACKS,
    TRAITORS,
    Mutant,
    violated_invariant,
)

MAX_SEEDS = 60
"""The number of seeds to try before a mutant counts as undetected."""


def assert_detected(name: str, mutant: Mutant, capsys: pytest.CaptureFixture[str]) -> None:
    for attempt, seed in enumerate([mutant.seed, *range(MAX_SEEDS)], 1):
        invariant = violated_invariant(mutant, seed)
        if invariant:
            with capsys.disabled():
                print(f"\n{name}: detected with seed {seed} (attempt {attempt}) by: {invariant}")
            return
    pytest.fail(f"{MAX_SEEDS} seeds did not detect: {name}")


def assert_corner_detected(number: int, capsys: pytest.CaptureFixture[str]) -> None:
    for name, mutant in CORNERS.items():
        if name.startswith(f"{number:02} "):
            assert_detected(name, mutant, capsys)


def test_corner_01_term_and_vote_are_one_durable_write(capsys: pytest.CaptureFixture[str]) -> None:
    assert_corner_detected(1, capsys)


def test_corner_02_no_acknowledged_write_disappears_in_a_power_cut(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert_corner_detected(2, capsys)


def test_corner_03_commit_what_this_append_verified(capsys: pytest.CaptureFixture[str]) -> None:
    assert_corner_detected(3, capsys)


def test_corner_04_matching_entries_are_never_truncated(capsys: pytest.CaptureFixture[str]) -> None:
    assert_corner_detected(4, capsys)


def test_corner_05_only_current_term_entries_commit_by_counting(capsys: pytest.CaptureFixture[str]) -> None:
    assert_corner_detected(5, capsys)


def test_corner_06_replies_from_earlier_terms_and_boots_are_ignored(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert_corner_detected(6, capsys)


def test_corner_07_reads_wait_for_the_term_and_their_own_round(capsys: pytest.CaptureFixture[str]) -> None:
    assert_corner_detected(7, capsys)


def test_corner_08_membership_change_waits_for_a_commit_in_the_term(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert_corner_detected(8, capsys)


def test_corner_09_quorums_intersect(capsys: pytest.CaptureFixture[str]) -> None:
    assert_corner_detected(9, capsys)


def test_corner_10_truncating_a_configuration_restores_the_previous_one(
    capsys: pytest.CaptureFixture[str],
) -> None:
    assert_corner_detected(10, capsys)


def test_corner_11_a_leader_without_a_vote_does_not_count_itself(capsys: pytest.CaptureFixture[str]) -> None:
    assert_corner_detected(11, capsys)


def test_corner_12_healthy_leader_is_not_deposed(capsys: pytest.CaptureFixture[str]) -> None:
    assert_corner_detected(12, capsys)


def test_corner_13_segments_discard_a_conflicting_suffix(capsys: pytest.CaptureFixture[str]) -> None:
    assert_corner_detected(13, capsys)


def test_corner_14_stale_fsync_does_not_cover_replaced_entries(capsys: pytest.CaptureFixture[str]) -> None:
    assert_corner_detected(14, capsys)


def test_corner_15_rolled_back_voter_is_not_counted(capsys: pytest.CaptureFixture[str]) -> None:
    assert_corner_detected(15, capsys)


@pytest.mark.parametrize("name", OUTSIDERS)
def test_outsider_messages_are_ignored(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert_detected(name, OUTSIDERS[name], capsys)


@pytest.mark.parametrize("name", TRAITORS)
def test_byzantine_voter_causes_no_lasting_damage(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert_detected(name, TRAITORS[name], capsys)


@pytest.mark.parametrize("name", ROLLBACKS)
def test_entries_survive_a_majority_rollback(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert_detected(name, ROLLBACKS[name], capsys)


@pytest.mark.parametrize("name", FLOODS)
def test_a_flood_is_ended(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert_detected(name, FLOODS[name], capsys)


@pytest.mark.parametrize("name", CORRUPTION)
def test_skipped_corruption_check_is_detected(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert_detected(f"unchecked {name}", CORRUPTION[name], capsys)

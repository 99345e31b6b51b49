"""The membership policy as storage nodes are added, removed or become unreachable."""

from collections.abc import Callable, Iterable
from dataclasses import replace
from itertools import groupby, pairwise, product

import pytest

from lms_desktop.node.raft.configuration import (
    MemberStatus,
    next_configuration,
    target_voter_count,
    validate_change,
)
from lms_desktop.protocol.consensus import Configuration, Server


def server(machine: int, incarnation: int = 0) -> Server:
    return Server(machine, bytes([machine, incarnation]) * 8)


def storage_node(machine: int, **overrides: bool) -> MemberStatus:
    member = MemberStatus(
        machine, server(machine).incarnation, is_storage_node=True, is_caught_up=True, is_alive=True
    )
    return replace(member, **overrides)  # type: ignore[arg-type]


def configuration(voters: Iterable[int], learners: Iterable[int] = ()) -> Configuration:
    return Configuration.of([server(m) for m in voters], [server(m) for m in learners])


def converge(start: Configuration, members: list[MemberStatus], leader: int = 1) -> list[Configuration]:
    """Return every configuration that the policy steps through from `start`."""
    steps = [start]
    while (next_step := next_configuration(steps[-1], members, leader)) is not None:
        validate_change(steps[-1], next_step)
        steps.append(next_step)
        assert len(steps) < 50
    return steps


def voters(steps: list[Configuration]) -> list[list[int]]:
    """Return the successive voter sets, ignoring steps that change only learners."""
    voting = [[s.machine for s in step.voters] for step in steps]
    return [group for group, _ in groupby(voting)]


def test_target_voter_count() -> None:
    assert [target_voter_count(storage_nodes) for storage_nodes in range(8)] == [1, 1, 1, 3, 3, 5, 5, 5]


def test_only_storage_nodes_awaiting_promotion_are_learners() -> None:
    students = [storage_node(m, is_storage_node=False) for m in range(10, 210)]
    assert converge(configuration([1]), [storage_node(1), storage_node(2), *students]) == [configuration([1])]
    steps = converge(
        configuration([1]), [storage_node(1), storage_node(2), storage_node(3), storage_node(4), *students]
    )
    assert steps[1] == configuration([1], [2, 3])
    assert steps[-1] == configuration([1, 2, 3])


@pytest.mark.parametrize("lacking", ["is_caught_up", "is_alive"])
def test_storage_node_must_be_alive_and_caught_up_to_become_learner(lacking: str) -> None:
    members = [storage_node(1), storage_node(2), storage_node(3, **{lacking: False}), storage_node(4)]
    assert converge(configuration([1]), members)[1] == configuration([1], [2, 4])


def test_unneeded_learner_is_removed_only_while_online() -> None:
    for away in (storage_node(4, is_alive=False), storage_node(4, has_recent_log=False)):
        members = [storage_node(1), storage_node(2), storage_node(3), away]
        assert converge(configuration([1, 2, 3], [4]), members) == [configuration([1, 2, 3], [4])]
    members[3] = storage_node(4)
    assert converge(configuration([1, 2, 3], [4]), members)[-1] == configuration([1, 2, 3])


def test_lost_voter_is_replaced_only_by_stable_storage_node() -> None:
    members = [
        storage_node(1),
        storage_node(2),
        storage_node(3, is_alive=False, is_lost=True),
        storage_node(4, is_stable=False),
    ]
    assert converge(configuration([1, 2, 3]), members) == [configuration([1, 2, 3])]
    members[3] = storage_node(4)
    assert voters(converge(configuration([1, 2, 3]), members))[-1] == [1, 2, 4]
    unstable = [storage_node(1), storage_node(2, is_stable=False), storage_node(3, is_stable=False)]
    assert voters(converge(configuration([1]), unstable))[-1] == [1, 2, 3]


def test_replaced_voter_does_not_regain_vote_on_return() -> None:
    members = [storage_node(1), storage_node(2), storage_node(3), storage_node(4)]
    assert converge(configuration([1, 2, 4], [3]), members)[-1] == configuration([1, 2, 4])


def test_voters_grow_from_one_to_three_to_five() -> None:
    assert voters(converge(configuration([1], [2]), [storage_node(1), storage_node(2)])) == [[1]]
    assert voters(converge(configuration([1], [2, 3]), [storage_node(m) for m in (1, 2, 3)])) == [
        [1],
        [1, 2],
        [1, 2, 3],
    ]
    assert voters(converge(configuration([1, 2, 3], [4]), [storage_node(m) for m in range(1, 5)])) == [
        [1, 2, 3]
    ]
    five = converge(configuration([1, 2, 3], [4, 5, 6]), [storage_node(m) for m in range(1, 7)])
    assert voters(five) == [[1, 2, 3], [1, 2, 3, 4], [1, 2, 3, 4, 5]]


@pytest.mark.parametrize("lacking", ["is_caught_up", "is_alive"])
def test_growth_starts_only_when_both_new_voters_are_ready(lacking: str) -> None:
    members = [storage_node(1), storage_node(2), storage_node(3, **{lacking: False})]
    assert voters(converge(configuration([1], [2, 3]), members)) == [[1]]
    assert voters(converge(configuration([1, 2], [3]), members)) == [[1, 2]]
    members[2] = storage_node(3)
    assert voters(converge(configuration([1, 2], [3]), members)) == [[1, 2], [1, 2, 3]]


def test_only_storage_nodes_become_voters() -> None:
    members = [storage_node(1), storage_node(2), storage_node(3, is_storage_node=False), storage_node(4)]
    assert voters(converge(configuration([1], [2, 3, 4]), members))[-1] == [1, 2, 4]


def test_former_storage_node_is_replaced_before_it_is_demoted() -> None:
    members = [storage_node(1), storage_node(2), storage_node(3, is_storage_node=False), storage_node(4)]
    steps = converge(configuration([1, 2, 3], [4]), members)
    assert voters(steps) == [[1, 2, 3], [1, 2, 3, 4], [1, 2, 4]]
    assert server(3) in steps[-2].learners, "it must learn of its demotion"
    assert steps[-1].learners == ()


def test_lost_voter_is_replaced_but_briefly_unreachable_one_is_not() -> None:
    unreachable = storage_node(3, is_alive=False, is_caught_up=False)
    members = [storage_node(1), storage_node(2), unreachable, storage_node(4)]
    assert voters(converge(configuration([1, 2, 3], [4]), members)) == [[1, 2, 3]]
    members[2] = replace(unreachable, is_lost=True)
    assert voters(converge(configuration([1, 2, 3], [4]), members))[-1] == [1, 2, 4]


def test_lost_voter_stays_until_there_is_a_replacement() -> None:
    members = [
        storage_node(1),
        storage_node(2),
        storage_node(3, is_alive=False, is_lost=True),
        storage_node(4, is_caught_up=False),
    ]
    assert voters(converge(configuration([1, 2, 3], [4]), members)) == [[1, 2, 3]]


def test_no_voter_is_removed_without_quorum() -> None:
    members = [
        storage_node(1),
        *(storage_node(m, is_alive=False, is_lost=True, is_caught_up=False) for m in (2, 3, 4, 5)),
    ]
    assert voters(converge(configuration([1, 2, 3, 4, 5]), members)) == [[1, 2, 3, 4, 5]]
    untagged = [replace(member, is_storage_node=False) for member in members]
    assert voters(converge(configuration([1, 2, 3, 4, 5]), untagged)) == [[1, 2, 3, 4, 5]]


def test_new_incarnation_is_removed_then_added_again() -> None:
    renewed = replace(storage_node(3), incarnation=server(3, 1).incarnation)
    steps = converge(configuration([1, 2, 3]), [storage_node(1), storage_node(2), renewed])
    assert voters(steps) == [[1, 2, 3], [1, 2], [1, 2, 3]]
    assert steps[-1].server(3) == server(3, 1)


def test_voters_shrink_with_storage_nodes_and_leader_stays() -> None:
    members = [storage_node(1), storage_node(2), storage_node(3, is_storage_node=False)]
    assert voters(converge(configuration([1, 2, 3]), members, leader=2)) == [[1, 2, 3], [1, 2], [2]]


def test_unreachable_voter_is_demoted_first_to_preserve_quorum() -> None:
    members = [storage_node(1), storage_node(2, is_alive=False), storage_node(3, is_storage_node=False)]
    assert voters(converge(configuration([1, 2, 3]), members)) == [[1, 2, 3], [1, 3], [1]]


def test_ineligible_leader_demotes_itself_after_adding_replacement() -> None:
    members = [storage_node(1, is_storage_node=False), storage_node(2), storage_node(3), storage_node(4)]
    assert voters(converge(configuration([1, 2, 3], [4]), members)) == [[1, 2, 3], [1, 2, 3, 4], [2, 3, 4]]


def test_retired_learners_are_removed_immediately() -> None:
    members = [storage_node(1), storage_node(3, is_storage_node=False, is_alive=False)]
    assert converge(configuration([1], [2, 3]), members)[-1] == configuration([1], [3])


def every_cluster() -> Iterable[tuple[Configuration, list[MemberStatus]]]:
    variants: list[Callable[[int], MemberStatus]] = [
        lambda m: storage_node(m),
        lambda m: storage_node(m, is_alive=False, is_caught_up=False),
        lambda m: storage_node(m, is_alive=False, is_caught_up=False, is_lost=True),
        lambda m: storage_node(m, is_storage_node=False),
    ]
    for voting in (1, 2, 3, 4, 5):
        for kinds in product(variants, repeat=4):
            members = [storage_node(1), *(kind(m) for m, kind in enumerate(kinds, start=2))]
            yield configuration(range(1, voting + 1), range(voting + 1, 6)), members


def test_policy_terminates_and_always_preserves_live_quorum() -> None:
    """Checks all five-machine clusters. No removal may lose the quorum or go below the target."""
    for start, members in every_cluster():
        alive = {member.server for member in members if member.is_alive}
        steps = converge(start, members)
        target_count = target_voter_count(sum(member.is_storage_node for member in members))
        for before, after in pairwise(steps):
            assert (before.voters == after.voters) or len(set(before.voters) ^ set(after.voters)) == 1
            if len(after.voters) < len(before.voters):
                assert sum(s in alive for s in after.voters) > len(after.voters) // 2
                assert len(after.voters) >= target_count
